using System.Diagnostics.CodeAnalysis;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.GrainDirectory;
using Orleans.Metadata;
using Orleans.Runtime.GrainDirectory;

namespace Grid.Silo.Hosting;

/// <summary>Uses the distributed grain directory instead of the application's default one if the running silos do.</summary>
/// <remarks>
/// A release of the application can add a default directory while the running silos have none. With two directories in one cluster, a grain
/// would have two activations, so each silo inherits that choice from the others.
/// </remarks>
/// <param name="services">Resolved on use, because Orleans creates its resolvers before the services that this one needs.</param>
/// <param name="logger">The logger.</param>
internal sealed partial class InheritedDirectory(IServiceProvider services, ILogger<InheritedDirectory> logger)
    : IGrainDirectoryResolver, ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>The name under which the distributed directory is registered.</summary>
    public const string Name = "grid-distributed";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private volatile bool _isInherited;

    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<InheritedDirectory>();
        services.AddSingleton<IGrainDirectoryResolver>(static provider => provider.GetRequiredService<InheritedDirectory>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider => provider.GetRequiredService<InheritedDirectory>());
    }

    public void Participate(ISiloLifecycle lifecycle) =>
        lifecycle.Subscribe(nameof(InheritedDirectory), ServiceLifecycleStage.ValidateInitialConnectivity, ChooseAsync);

    public bool TryResolveGrainDirectory(
        GrainType grainType, GrainProperties? properties, [NotNullWhen(true)] out IGrainDirectory? grainDirectory)
    {
        bool applies = _isInherited && UsesDefault(grainType, properties);
        grainDirectory = applies ? services.GetRequiredKeyedService<IGrainDirectory>(Name) : null;
        return grainDirectory is not null;
    }

    private bool UsesDefault(GrainType grainType, GrainProperties? properties)
    {
        string? name = properties?.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.GrainDirectory);
        IEnumerable<IGrainDirectoryResolver> later = services.GetServices<IGrainDirectoryResolver>().SkipWhile(one => one != this).Skip(1);
        return name is null or "" or GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY
            && !later.Any(resolver => resolver.TryResolveGrainDirectory(grainType, properties, out _));
    }

    /// <summary>Every silo with Grid has just responded to the join check, so one that doesn't respond runs without Grid.</summary>
    private async Task ChooseAsync(CancellationToken cancellation)
    {
        SiloMembership membership = services.GetRequiredService<SiloMembership>();
        IGridSiloServiceClient silos = services.GetRequiredService<IGridSiloServiceClient>();
        IEnumerable<Task<SiloFacts>> calls = membership.Current.Joined
            .Where(silo => silo != membership.Local)
            .Select(silo => silos.AskAsync(silo, static there => there.GetFactsAsync(), Timeout, static _ => default));
        SiloFacts[] others = await Task.WhenAll(calls).WaitAsync(cancellation);
        _isInherited = others.Any(static silo => silo is { Silo: not null, UsesApplicationDirectory: false });
        if (!_isInherited)
            return;
        services.GetRequiredService<SiloRole>().UsesApplicationDirectory = false;
        LogInherited();
    }

    [LoggerMessage(EventId = 1948, Level = LogLevel.Warning,
        Message = "The running silos use Orleans' distributed grain directory, so this silo does too; otherwise, grains would be " +
            "activated twice. The application's default directory applies after all silos have stopped")]
    private partial void LogInherited();
}
