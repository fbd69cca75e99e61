using Grid.Replication.Layout;
using Grid.Silo.Contracts;

namespace Grid.Silo.Membership.Peers;

/// <summary>The trial, draining, demotion and shutdown state of this silo.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SiloRole : IDisposable
{
    private readonly CancellationTokenSource _ended = new();
    private volatile bool _drainsByHand;
    private volatile bool _leaves;
    private volatile SiloTenure _tenure;
    private volatile SlownessFacts? _heapShortage;
    private volatile string? _fence;

    /// <summary>Whether an operator has asked this silo to drain.</summary>
    public bool DrainsByHand
    {
        get => _drainsByHand;
        set => _drainsByHand = value;
    }

    /// <summary>Whether the silo is about to stop. Never resets.</summary>
    public bool Leaves => _leaves;

    /// <summary>Whether the silo is draining for either reason.</summary>
    public bool IsDraining => _drainsByHand || _leaves;

    /// <summary>
    /// Canceled when the drain has finished or timed out. Primaries then step down, because a grain does not deactivate while it has calls
    /// in flight.
    /// </summary>
    public CancellationToken Ended => _ended.Token;

    /// <summary>The silo's report on slow peers and on its own demotion.</summary>
    public SlownessFacts Slowness
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = SlownessFacts.From(default);

    /// <summary>The report that replaces <see cref="Slowness"/> while the application has taken the heap; otherwise null.</summary>
    public SlownessFacts? HeapShortage
    {
        get => _heapShortage;
        set => _heapShortage = value;
    }

    /// <summary>Returns the share of the heap that the application uses, or is null in a standalone silo.</summary>
    public Func<double>? MeasureApplicationHeap { get; set; }

    /// <summary>The report on demotion that the other silos receive.</summary>
    public SlownessFacts Demotion => HeapShortage ?? Slowness;

    /// <summary>How far the process has proven itself.</summary>
    public SiloTenure Tenure
    {
        get => _tenure;
        set => _tenure = value;
    }

    /// <summary>Whether the silo has a trial period, which makes it likely that the others have one too.</summary>
    public bool HasTrial { get; set; }

    /// <summary>The reason why the silo must have no primaries although it is active, or null.</summary>
    public string? Fence
    {
        get => _fence;
        set => _fence = value;
    }

    /// <summary>Whether the application's own default grain directory is in use. It is set before the silo becomes active.</summary>
    public bool UsesApplicationDirectory { get; set; }

    public void Leave() => _leaves = true;

    public void End() => _ended.Cancel();

    public void Dispose() => _ended.Dispose();
}
