using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>An operation that <see cref="CrossShardOrder"/> holds back. It keeps its reserved capacity.</summary>
internal sealed class HeldCall(QueuedCall call, ShardPipeline pipeline, KeyClaims.Claim claim, ShardFootprint[]? crossShardKeys)
{
    /// <summary>The operation. Its <see cref="QueuedCall.Shard"/> is set only if the caller chose the shard.</summary>
    public QueuedCall Call => call;

    /// <summary>The pipeline of the operation's own key or shard.</summary>
    public ShardPipeline Pipeline => pipeline;

    public KeyClaims.Claim Claim => claim;

    /// <summary>The keys of a call on several shards, sorted by slot. Null for any other call.</summary>
    public ShardFootprint[]? CrossShardKeys => crossShardKeys;

    /// <summary>The position among all held calls, or null once the call has started or failed.</summary>
    public LinkedListNode<HeldCall>? Node { get; set; }

    /// <summary>Whether the read gates of the call's shards have been closed once since its claim was granted.</summary>
    public bool HasClosedGates { get; set; }

    public Operation Data => new OperationReader(Call.Request.Span, 1).TryRead(out Operation data) ? data : default;
}
