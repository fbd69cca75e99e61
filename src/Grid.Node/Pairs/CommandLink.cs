using Grid.Formats.Buffers;
using Grid.Replication.Pairs;

namespace Grid.Node.Pairs;

/// <summary>One replica's part of the shared link. Its items are batched with those of other links to the same silo.</summary>
/// <param name="silo">The replica's silo.</param>
/// <param name="line">The line to that silo.</param>
/// <param name="shard">The link's shard.</param>
/// <param name="refused">Called on any thread with the reason when the other silo rejects the link's items.</param>
internal sealed class CommandLink(string silo, PairLine line, int shard, Action<string> refused) : PairLink(shard)
{
    private TaskCompletionSource? _room;

    /// <summary>The replica's silo.</summary>
    public string Silo => silo;

    /// <summary>The line to the replica's silo.</summary>
    public PairLine Line => line;

    /// <summary>Called on any thread with the reason when the other silo rejects the link's items.</summary>
    public Action<string> Refused => refused;

    /// <summary>Sends an item and takes over its reference. Completes when there is capacity for more.</summary>
    public Task SendAsync(PooledBuffer item) => line.SendAsync(this, item);

    /// <summary>Completes when there is capacity for more items. Call this under the line's lock.</summary>
    public Task WhenCapacityAsync() => (_room ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    /// <inheritdoc/>
    public override void OnCapacity()
    {
        _room?.SetResult();
        _room = null;
    }
}
