using Grid.Silo.Membership;
using Grid.Silo.Membership.Peers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.GrainDirectory;

namespace Grid.Silo.Hosting;

/// <summary>Selects Orleans' distributed grain directory, unless the application has registered a default directory.</summary>
/// <remarks>With Orleans' own default, a silo's death deactivates grains on healthy silos.</remarks>
internal sealed class DefaultDirectory(ILifecycleParticipant<ISiloLifecycle> directory, ExcludedSilos excluded)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan MaxHandoffTime = TimeSpan.FromSeconds(2);

    public static void AddTo(ISiloBuilder builder)
    {
        IServiceCollection services = builder.Services;

        // Epochs provide the fencing. This comes first, so that the application's own duration wins.
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<GrainDirectoryOptions>>(
            new ConfigureOptions<GrainDirectoryOptions>(static options => options.RangeLeaseDuration = TimeSpan.Zero)));
        bool hasOwn = services.Any(IsDefaultDirectory);
        int directories = services.Count(IsDirectory);
#pragma warning disable ORLEANSEXP003 // The directory is marked experimental.
        builder.AddDistributedGrainDirectory(hasOwn ? InheritedDirectory.Name : null);
#pragma warning restore ORLEANSEXP003

        // Orleans adds nothing if the application already uses the directory, under any name.
        if (services.Count(IsDirectory) == directories)
            return;
        if (MembershipTables.Take<ILifecycleParticipant<ISiloLifecycle>>(services) is { } added)
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(provider => Create(added(provider), provider));
        if (hasOwn)
            InheritedDirectory.AddTo(services);
    }

    public void Participate(ISiloLifecycle lifecycle) => directory.Participate(new DirectoryLifecycle(lifecycle, this));

    private static DefaultDirectory Create(ILifecycleParticipant<ISiloLifecycle> distributed, IServiceProvider provider)
    {
        IGrainDirectory? chosen = provider.GetKeyedService<IGrainDirectory>(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY);
        provider.GetRequiredService<SiloRole>().UsesApplicationDirectory = !ReferenceEquals(chosen, distributed);
        return new DefaultDirectory(distributed, provider.GetRequiredService<ExcludedSilos>());
    }

    private static bool IsDirectory(ServiceDescriptor service) => service.ServiceType == typeof(IGrainDirectory);

    private static bool IsDefaultDirectory(ServiceDescriptor service) =>
        IsDirectory(service) && service.ServiceKey is GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY;

    /// <summary>
    /// A stopping silo waits until the others have fetched its part of the directory. A silo without Grid may never do that, so each step
    /// of a rollback would last until the process is killed.
    /// </summary>
    private async Task StopAsync(int stage, ILifecycleObserver observer, CancellationToken cancellation)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        if (stage == ServiceLifecycleStage.GrainDirectoryShutdown && !excluded.Silos.IsEmpty)
            limit.CancelAfter(MaxHandoffTime);
        await observer.OnStop(limit.Token);
    }

    /// <summary>Passes the directory's stages through its owner.</summary>
    private sealed class DirectoryLifecycle(ISiloLifecycle lifecycle, DefaultDirectory owner) : ISiloLifecycle
    {
        public int HighestCompletedStage => lifecycle.HighestCompletedStage;

        public int LowestStoppedStage => lifecycle.LowestStoppedStage;

        public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer) =>
            lifecycle.Subscribe(observerName, stage, observer.OnStart, cancellation => owner.StopAsync(stage, observer, cancellation));
    }
}
