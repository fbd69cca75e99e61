using System.ComponentModel;

namespace Grid.Client.Contracts.Operator;

/// <summary>Diagnostics about a silo's process, machine and settings.</summary>
[GenerateSerializer, Immutable, Alias("Grid.SiloExamination")]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SiloExamination
{
    /// <summary>The silo's address and generation.</summary>
    [Id(0)] public required string Silo { get; init; }

    /// <summary>The reason why the silo did not respond, or null if it did.</summary>
    [Id(1)] public string? Problem { get; init; }

    /// <summary>The silo's build version.</summary>
    [Id(2)] public string Version { get; init; } = "";

    /// <summary>The silo's .NET runtime.</summary>
    [Id(3)] public string Runtime { get; init; } = "";

    /// <summary>The silo's wall clock when it responded, in Unix milliseconds.</summary>
    [Id(4)] public long NowUnixMs { get; init; }

    /// <summary>
    /// How far the silo's clock is ahead of the querying silo's, in milliseconds, within <see cref="ClockUncertaintyMs"/>.
    /// </summary>
    [Id(5)] public double ClockAheadMs { get; init; }

    /// <summary>Half of the query's round-trip time, in milliseconds.</summary>
    [Id(6)] public double ClockUncertaintyMs { get; init; }

    /// <summary>The memory limit of the process's control group, or else the machine's memory, in bytes. 0 if it is unknown.</summary>
    [Id(7)] public long MemoryLimitBytes { get; init; }

    /// <summary>The garbage collector's heap limit, in bytes.</summary>
    [Id(8)] public long HeapLimitBytes { get; init; }

    /// <summary>The resident memory of the process, in bytes.</summary>
    [Id(9)] public long ResidentBytes { get; init; }

    /// <summary>Whether server garbage collection is enabled.</summary>
    [Id(10)] public bool ServerGc { get; init; }

    /// <summary>The data size of all copies, in bytes.</summary>
    [Id(11)] public long DataBytes { get; init; }

    /// <summary>The log size of all copies, in bytes.</summary>
    [Id(12)] public long LogBytes { get; init; }

    /// <summary>The number of copies on the silo.</summary>
    [Id(13)] public int Copies { get; init; }

    /// <summary>The number of open file descriptors, or 0 if it is unknown.</summary>
    [Id(14)] public long DescriptorsOpen { get; init; }

    /// <summary>The file descriptor limit, or 0 if it is unknown.</summary>
    [Id(15)] public long DescriptorsMax { get; init; }

    /// <summary>The time in seconds between SIGTERM and the forced kill of the silo, or 0 if it is unknown.</summary>
    [Id(16)] public int StopGraceSeconds { get; init; }

    /// <summary>The silo's settings in the Grid section, as text.</summary>
    [Id(17)] public IReadOnlyDictionary<string, string> Settings { get; init; } = new Dictionary<string, string>();

    /// <summary>The silo's <see cref="GridEncryption"/> mode, or empty if nothing is encrypted.</summary>
    [Id(18)] public string Encryption { get; init; } = "";

    /// <summary>The number of users known to this silo.</summary>
    [Id(19)] public int Users { get; init; }

    /// <summary>The number of administrators who can authenticate at this silo.</summary>
    [Id(20)] public int Administrators { get; init; }
}
