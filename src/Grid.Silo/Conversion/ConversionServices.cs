using Grid.Client.Routing;
using Grid.Commands;
using Grid.Commands.Relocation;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Conversion;

/// <summary>Registers the mechanism that moves a keyspace's entries when its prefix rules change.</summary>
internal static class ConversionServices
{
    public static void AddConversion(this IServiceCollection services)
    {
        services.AddSingleton<ICommandProvider, CommandProvider>();
        services.AddSingleton<ConversionRequests>();
        services.AddLoop<ConversionLoop>();
    }

    private sealed class CommandProvider(GridSettings settings) : ICommandProvider
    {
        public IEnumerable<CommandSpec> Commands =>
            new RelocationCommands((placement, key) => placement.ShardOf(key, settings.Current.ShardCount)).All;
    }
}
