namespace Grid.Node.Time;

/// <summary>The thread on which a timer of the <see cref="BeatThread"/> runs its callback.</summary>
internal enum CallbackThread
{
    /// <summary>A pool thread. Callbacks that are due together run in turn, because a work item for each would wake several threads.</summary>
    Pool,

    /// <summary>
    /// The beat thread if the pool's queue is empty, and otherwise a pool thread. The callback is late if the pool stalls, but it wakes no
    /// idle thread. It must be short and must not block.
    /// </summary>
    BehindPendingWork,

    /// <summary>The beat thread. The callback must be short and must not block.</summary>
    Beat,
}
