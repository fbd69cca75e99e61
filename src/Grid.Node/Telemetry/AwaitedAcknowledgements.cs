using System.Diagnostics;
using Grid.Replication.Links;
using Grid.Transport.Telemetry;

namespace Grid.Node.Telemetry;

/// <summary>
/// Tracks a primary's traced writes until replicas acknowledge them. Each acknowledgement becomes a span in the write's trace.
/// </summary>
/// <remarks>Bounded. Used only under the copy's lock. Costs nothing when nothing is traced.</remarks>
internal sealed class AwaitedAcknowledgements
{
    private const int WritesMax = 256;

    private readonly List<Write> _writes = [];

    /// <summary>Whether no acknowledgements are pending.</summary>
    public bool IsEmpty => _writes.Count == 0;

    /// <summary>Tracks a traced write that was appended to the log.</summary>
    /// <param name="shard">The primary's span.</param>
    /// <param name="offset">The offset of the write's last mutation.</param>
    /// <param name="replicas">The silos that must acknowledge the write.</param>
    public void Add(ActivityContext shard, long offset, IEnumerable<string> replicas)
    {
        if (shard == default)
            return;
        if (_writes.Count >= WritesMax)
            _writes.RemoveAt(0);
        _writes.Add(new Write(shard, offset, DateTimeOffset.UtcNow, [.. replicas]));
    }

    /// <summary>Writes the spans for the writes that an acknowledgement covers.</summary>
    public void OnAcknowledged(in Acknowledgement acknowledgement)
    {
        for (int i = 0; i < _writes.Count; i++)
        {
            Write write = _writes[i];
            if (write.Offset > acknowledgement.Offset || !write.Replicas.Remove(acknowledgement.Copy.Silo))
                continue;
            GridSpans.Write(
                "grid.replicate",
                ActivityKind.Client,
                write.Shard,
                write.At,
                new(GridAttributes.Silo, GridAttributes.EndpointOf(acknowledgement.Copy.Silo)),
                new(GridAttributes.Shard, acknowledgement.Shard),
                new("grid.offset", write.Offset));
            if (write.Replicas.Count == 0)
                _writes.RemoveAt(i--);
        }
    }

    private sealed record Write(ActivityContext Shard, long Offset, DateTimeOffset At, HashSet<string> Replicas);
}
