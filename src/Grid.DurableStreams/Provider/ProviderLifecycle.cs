using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace Grid.DurableStreams.Provider;

/// <summary>Starts and stops a provider with its silo or client.</summary>
/// <remarks>It resolves the provider late, because the grid depends on the silo or client that creates this object.</remarks>
internal sealed class ProviderLifecycle<TLifecycle>(IServiceProvider services, string name) : ILifecycleParticipant<TLifecycle>
    where TLifecycle : ILifecycleObservable
{
    private DurableStreamProvider? _provider;

    public void Participate(TLifecycle lifecycle) =>
        lifecycle.Subscribe($"Grid.DurableStreams.{name}", ServiceLifecycleStage.Active, StartAsync, StopAsync);

    private Task StartAsync(CancellationToken token)
    {
        if (services.GetKeyedServices<IStreamProvider>(name).Count() > 1)
        {
            throw new OrleansConfigurationException(
                $"AddGridDurableStreams and another stream provider, such as AddGridStreams, both use the name '{name}'. Rename one.");
        }

        _provider = services.GetRequiredKeyedService<DurableStreamProvider>(name);
        _provider.Start();
        return Task.CompletedTask;
    }

    private Task StopAsync(CancellationToken token) => _provider?.StopAsync(isGraceful: !token.IsCancellationRequested) ?? Task.CompletedTask;
}
