using Grid.Formats.Operations;

namespace Grid.Client.Operations;

/// <summary>A read that is answered from this process's memory. It exists only to be passed to a result reader.</summary>
internal abstract class SynchronousRead : PendingOperation
{
    public sealed override bool Accept(int index, int shard, in OperationResult result) => throw NotSent();

    public sealed override bool Fail(int index, Exception error) => throw NotSent();

    public sealed override void Signal() => throw NotSent();

    protected sealed override void SetCancelled(OperationCanceledException error) => throw NotSent();

    private static NotSupportedException NotSent() => new("A local read completes synchronously and is never sent.");
}
