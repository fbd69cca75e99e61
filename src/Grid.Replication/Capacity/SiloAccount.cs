using Grid.Storage;

namespace Grid.Replication.Capacity;

/// <summary>The memory of this or another silo, and how much this silo's primaries must evict for it.</summary>
/// <remarks>The ledger's lock guards all changes. Any thread may read.</remarks>
/// <param name="silo">The silo's name.</param>
/// <param name="own">The budget of this silo, or null for another silo.</param>
internal sealed class SiloAccount(string silo, MemoryBudget? own)
{
    private volatile MemoryUsage _reported = MemoryUsage.Unknown;
    private volatile Nominees? _nominees;
    private long _dueBytes;

    public string Silo => silo;

    public bool IsOwn => own is not null;

    public MemoryPressure Pressure => own?.Pressure ?? _reported.Pressure;

    /// <summary>The current or last reported usage. Before the first report, only the pressure is known.</summary>
    public MemoryUsage Usage
    {
        get => own is null ? _reported : new MemoryUsage(own.UsedBytes, own.LimitBytes, own.Pressure);
        set => _reported = value;
    }

    /// <summary>The sequence number of the silo's latest report, or 0 if it has sent none.</summary>
    public long Sequence { get; set; }

    /// <summary>A cache, which is null after a nominee has changed.</summary>
    public Nominees? Nominees
    {
        get => _nominees;
        set => _nominees = value;
    }

    /// <summary>The bytes that this silo's primaries must still evict.</summary>
    public long DueBytes
    {
        get => Pressure == MemoryPressure.None ? 0 : Volatile.Read(ref _dueBytes);
        set => Volatile.Write(ref _dueBytes, Math.Max(value, 0));
    }

    /// <summary>The monotonic time at which <see cref="DueBytes"/> was last derived from the usage.</summary>
    public long MeasuredAtMs { get; set; } = long.MinValue / 2;
}
