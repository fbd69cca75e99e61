using System.Diagnostics;
using System.Runtime.InteropServices;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport;

namespace Grid.Client.Local;

/// <summary>Carries batches to the primaries in this process, and their replies back, in place of a connection. Thread-safe.</summary>
/// <remarks>
/// One short work item executes all batches that are ready, so that they share a message to each replica and a disk flush.
/// </remarks>
/// <param name="shards">The primaries.</param>
/// <param name="work">Runs the work item.</param>
/// <param name="lanes">The number of channels among which the shards are divided. Each can execute on its own thread.</param>
/// <param name="tryPost">
/// Passes work to the socket loop that replicates a lane's writes, or returns false if there is none. Batches then share their items with
/// those of other silos' clients, and the state of a shard stays in the cache of one thread. Null if the client already runs on the loops.
/// </param>
internal sealed class LocalChannel(ILocalShards shards, IWorkQueue work, int lanes = 1, Func<int, Action, bool>? tryPost = null)
    : IThreadPoolWorkItem
{
    private readonly LocalChannel[] _otherLanes =
        [.. Enumerable.Range(1, lanes - 1).Select(lane => new LocalChannel(shards, work, lanes: 1, tryPost) { Lane = lane })];

    private readonly LocalReplies _replies = new(work, waitsForScope: tryPost is not null);
    private RoundQueue<List<LocalBatch>> _batches = new();

    // Used only by the thread that runs the work item.
    private readonly List<(IReplyReceiver Receiver, PooledBuffer Reply)> _answered = [];
    private Action? _executeWaiting;

    public ILocalShards Shards => shards;

    /// <summary>
    /// Takes the replies that a socket loop has read from other silos, or is null if the loop delivers them itself. The thread that resumes
    /// the callers then also runs their deserializers, and has the state of their pipelines in its cache.
    /// </summary>
    public LocalReplies? LoopReplies => tryPost is null ? null : _replies;

    /// <summary>The number of channels among which <see cref="LaneOf"/> chooses.</summary>
    public int LaneCount => _otherLanes.Length + 1;

    private int Lane { get; init; }

    /// <summary>Returns the channel that queues the batches of a shard.</summary>
    public LocalChannel LaneOf(int shard) => shard % LaneCount is > 0 and var lane ? _otherLanes[lane - 1] : this;

    /// <summary>Executes a batch on the calling thread, unless the shard is busy.</summary>
    /// <returns>The callers to resume if the reply was ready at once, or null.</returns>
    public IContinuations? Execute(int shard, PooledBuffer request, IReplyReceiver receiver)
    {
        LocalBatch batch = new(shard, request, receiver, IsShort: true);
        IContinuations? continuations = null;
        if ((AmbientContext.IsEmpty ? Submit(batch, Stopwatch.GetTimestamp()) : SubmitWithoutContext(batch)) is { } reply)
            LocalReplies.Deliver(receiver, reply, ref continuations);
        return continuations;
    }

    /// <summary>Queues a batch. One that is not short executes on a turn of its shard, in parallel with the others.</summary>
    public void Enqueue(int shard, PooledBuffer request, IReplyReceiver receiver, bool isShort)
    {
        if (_batches.Add(new LocalBatch(shard, request, receiver, isShort)))
            work.QueueShort(this);
    }

    void IThreadPoolWorkItem.Execute()
    {
        if (tryPost?.Invoke(Lane, _executeWaiting ??= ExecuteWaiting) is not true)
            ExecuteWaiting();
    }

    private void ExecuteWaiting()
    {
        try
        {
            SubmitAll(_batches.BeginRound());
            _replies.Add(CollectionsMarshal.AsSpan(_answered));
        }
        finally
        {
            // A loop survives an exception. The pipelines then resend the batches that were lost.
            _answered.Clear();
            if (_batches.EndRound())
                work.QueueShort(this);
        }
    }

    private void SubmitAll(ReadOnlySpan<LocalBatch> batches)
    {
        using FlushScope scope = FlushScope.Begin();
        long startedAt = Stopwatch.GetTimestamp();
        foreach (LocalBatch batch in batches)
        {
            if (Submit(batch, startedAt) is { } reply)
                _answered.Add((batch.Receiver, reply));
        }
    }

    private PooledBuffer? Submit(in LocalBatch batch, long sentAt) =>
        shards.TrySend(batch.Shard, batch.Request, batch.Receiver, _replies, batch.IsShort, sentAt, out PooledBuffer? reply)
            ? reply
            : ReplyHeader.Refusal(BatchStatus.NotPrimary, 0, "The shard's primary has just left this silo.").HandOver();

    private PooledBuffer? SubmitWithoutContext(LocalBatch batch) =>
        AmbientContext.RunWithout(() => Submit(batch, Stopwatch.GetTimestamp()));

    private readonly record struct LocalBatch(int Shard, PooledBuffer Request, IReplyReceiver Receiver, bool IsShort);
}
