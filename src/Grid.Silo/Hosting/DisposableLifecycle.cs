using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Grid.Silo.Hosting;

/// <summary>The lifecycle of a silo, which stops Orleans' grain directories when the silo's services are disposed.</summary>
/// <remarks>
/// Orleans never stops a silo whose start has failed or is unfinished. Each directory would then spin on a core, because it keeps reading
/// the disposed membership service. The other stages are not stopped: their stop methods use services, and assume a successful start.
/// </remarks>
internal sealed class DisposableLifecycle(ILogger<SiloLifecycleSubject> logger, ILocalSiloDetails silo)
    : SiloLifecycleSubject(logger, silo), IDisposable
{
    private const string LocalDirectory = "Orleans.Runtime.GrainDirectory.LocalGrainDirectory";
    private const string DistributedDirectory = "DistributedGrainDirectory";

    private readonly List<SingleStop> _directories = [];

    /// <summary>Replaces Orleans' lifecycle, unless the application has done so.</summary>
    public static void AddTo(IServiceCollection services)
    {
        for (int i = 0; i < services.Count; i++)
        {
            if (services[i].ImplementationType == typeof(SiloLifecycleSubject))
                services[i] = ServiceDescriptor.Singleton(services[i].ServiceType, typeof(DisposableLifecycle));
        }
    }

    public override IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
    {
        // The later stage of the distributed directory only hands its entries over.
        if (observerName is not (LocalDirectory or DistributedDirectory) || stage > ServiceLifecycleStage.RuntimeServices)
            return base.Subscribe(observerName, stage, observer);
        SingleStop directory = new(observer);
        _directories.Add(directory);
        return base.Subscribe(observerName, stage, directory);
    }

    public void Dispose()
    {
        foreach (SingleStop directory in _directories)
            directory.OnStop(new CancellationToken(canceled: true)).Ignore();
    }

    /// <summary>Stops an observer only once. Thread-safe.</summary>
    private sealed class SingleStop(ILifecycleObserver observer) : ILifecycleObserver
    {
        private bool _isStopped;

        public Task OnStart(CancellationToken cancellationToken) => observer.OnStart(cancellationToken);

        public Task OnStop(CancellationToken cancellationToken) =>
            Interlocked.Exchange(ref _isStopped, true) ? Task.CompletedTask : observer.OnStop(cancellationToken);
    }
}
