using Grid.Commands;
using Grid.Commands.Following;
using Grid.Silo.Commands;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Following;

/// <summary>Registers the mechanism by which a cluster follows other systems. Each kind of source registers an <see cref="IFollowSource"/>.</summary>
internal static class FollowServices
{
    public static void AddFollowing(this IServiceCollection services)
    {
        services.AddSingleton<ICommandProvider, CommandProvider>();
        services.AddSingleton<IShardCaller, ShardCaller>();
        services.AddSingleton<FollowLinks>();
        services.AddSingleton<FollowSources>();
        services.AddSingleton<FollowSetup>();
        services.AddLoop<LinkEncryption>();
        services.AddLoop<FollowRunners>();
    }

    private sealed class CommandProvider : ICommandProvider
    {
        public IEnumerable<CommandSpec> Commands => FollowCommands.All;
    }
}
