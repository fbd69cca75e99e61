namespace Grid.Node.Copies;

/// <summary>Signals that the silo has read archived mutations from disk, or has failed to. Thread-safe.</summary>
internal sealed class ArchiveReads
{
    private TaskCompletionSource _next = CreateSource();

    /// <summary>Completes after the next read for any copy. Get it before requesting the mutations, so that no read is missed.</summary>
    public Task Next => Volatile.Read(ref _next).Task;

    /// <summary>Wakes the waiting readers, which continue on the thread pool.</summary>
    public void OnRead() => Interlocked.Exchange(ref _next, CreateSource()).SetResult();

    private static TaskCompletionSource CreateSource() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
