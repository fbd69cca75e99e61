namespace Grid.Harness.Chaos.Faults;

/// <summary>The kinds of faults.</summary>
internal enum FaultKind
{
    /// <summary>Kills a silo and restarts it after a delay.</summary>
    Kill,

    /// <summary>Kills a silo and restarts it immediately.</summary>
    Restart,

    /// <summary>
    /// Kills a majority or all of the silos at once and restarts them, as in a power failure. Only data on disk survives.
    /// </summary>
    KillMost,

    /// <summary>Stops a silo gracefully and restarts it.</summary>
    Stop,

    /// <summary>Freezes a silo too briefly for it to be suspended.</summary>
    Freeze,

    /// <summary>Freezes a silo until the others have suspended it, and for some time after that.</summary>
    LongFreeze,

    /// <summary>Freezes a majority of the silos at once, so there is no quorum.</summary>
    FreezeMost,

    /// <summary>Partitions a silo from the other silos, and possibly from the Redis metadata store.</summary>
    Isolate,

    /// <summary>Partitions the silos into two groups.</summary>
    Split,

    /// <summary>Drops the packets from one silo to one or all of the others.</summary>
    OneWay,

    /// <summary>
    /// Partitions two silos from each other, while both reach all others. No quorum suspends either, and transactions must continue.
    /// </summary>
    Bridge,

    /// <summary>Stops and restarts every silo in turn, each when the cluster is healthy again.</summary>
    Rolling,

    /// <summary>Crashes the database behind the backing stores, and restarts it after a delay.</summary>
    DatabaseRestart,

    /// <summary>Freezes that database, often for longer than a call's timeout, so that abandoned statements run late.</summary>
    DatabaseFreeze,

    /// <summary>Publishes an event whose handler kills its process, and restarts silos until the event is a dead letter.</summary>
    PoisonEvent,

    /// <summary>Delays all packets of a silo.</summary>
    Delay,

    /// <summary>Drops some of a silo's packets at random.</summary>
    PacketLoss,

    /// <summary>Freezes a silo for a part of every second, as CPU throttling does.</summary>
    Stutter,
}
