using Grid.Client.Contracts;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Client.Hosting;

/// <summary>Creates the grain references for an external client's topic sessions.</summary>
/// <param name="services">Provides the Orleans grain factory.</param>
/// <param name="own">Grid's own Orleans client, which must be connected first, or null if the application provides one.</param>
internal sealed class TopicSessions(IServiceProvider services, OwnClient? own)
{
    public async Task<ITopicGrain> CreateAsync()
    {
        if (own is not null)
            await own.ConnectForCallAsync().ConfigureAwait(false);
        try
        {
            return services.GetRequiredService<IGrainFactory>().GetGrain<ITopicGrain>(Guid.NewGuid());
        }
        catch (ArgumentException unknown)
        {
            throw new GridUnavailableException("No silo of the cluster runs a supported version of Grid.", unknown);
        }
    }
}
