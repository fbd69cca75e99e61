using Grid.Node.Primaries;
using Grid.Transport.Frames;

namespace Grid.Node.Requests;

/// <summary>A batch that a connection or a grain call has carried to this silo, and that awaits its reply.</summary>
/// <param name="bytes">The size of the batch.</param>
/// <param name="arrivedAt">The timestamp of its arrival.</param>
internal abstract class ServedBatch(int bytes, long arrivedAt) : ReplyToken(arrivedAt)
{
    public int Bytes => bytes;

    public bool IsLarge => bytes >= Frame.LargeBatchBytes;

    /// <summary>The batch's share of its client's limits, or null. The carrier disposes it when the reply leaves.</summary>
    public IDisposable? Quota { get; set; }

    public override bool CanExecuteInline => !IsLarge;

    /// <summary>Ends the batch without a reply.</summary>
    public abstract void Fail(string reason);
}
