namespace Grid.Commands;

/// <summary>The thread that runs a call. It keeps long calls from delaying anything except the other requests of their shard.</summary>
/// <remarks>The default implementation is a thread that nothing else needs.</remarks>
internal interface ICallThread
{
    /// <summary>Whether other shards or connections need this thread, so that a call must not block it or keep it for long.</summary>
    bool IsShared => false;

    /// <summary>Whether the calls on this thread have used up their time slice.</summary>
    bool IsSliceOver => false;

    /// <summary>Reports that a call has ended without an effect. The host must run it again on a thread that is not shared.</summary>
    void OnYielded()
    {
    }

    /// <summary>Releases the shard's lock on a thread that is not shared. The store must not change until the call ends.</summary>
    void ExitShard()
    {
    }

    /// <summary>Takes the shard's lock again. The host aborts the transaction if the call can no longer use the store.</summary>
    void EnterShard()
    {
    }
}
