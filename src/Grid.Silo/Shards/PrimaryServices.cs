using Grid.Client.Local;
using Grid.Silo.Requests;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Shards;

/// <summary>Registers the services through which requests reach this silo's primaries.</summary>
internal static class PrimaryServices
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<ShardMessenger>();
        services.AddSingleton<ILocalShards, InProcessShards>();
    }
}
