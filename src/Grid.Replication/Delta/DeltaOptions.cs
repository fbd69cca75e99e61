namespace Grid.Replication.Delta;

/// <summary>The settings of a comparison. The two sides need not agree on them.</summary>
internal sealed record DeltaOptions
{
    public static DeltaOptions Default { get; } = new();

    /// <summary>The size of a copy's keys and values below which a full sync is too cheap to avoid.</summary>
    public long MinDataBytes { get; init; } = 256 << 10;

    /// <summary>The share of the source's data that a comparison may transfer and hold in memory. Beyond it, a full sync is cheaper.</summary>
    public double MaxShare { get; init; } = 0.5;

    /// <summary>The minimum average number of entries in a range. The maximum is twice as high.</summary>
    public int EntriesPerRange { get; init; } = 16;

    /// <summary>The size at which a request or a response is full. Its last step can exceed it.</summary>
    public int MaxMessageBytes { get; init; } = 256 << 10;

    /// <summary>The maximum size of a value that is sent whole. Larger values are compared in parts.</summary>
    public int MaxInlineBytes { get; init; } = 4 << 10;
}
