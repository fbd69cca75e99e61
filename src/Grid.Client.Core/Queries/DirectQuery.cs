using Grid.Client.Keyspaces;
using Grid.Client.Local;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using Grid.Transport;
using Grid.Transport.Frames;

namespace Grid.Client.Queries;

/// <summary>Sends a query to each silo once, for all of its shards. Like a direct read, it needs no batch and is never retried.</summary>
/// <remarks>
/// A shard takes part only if no earlier write of this client can still take effect on it. The shards of a request that is lost count as
/// declined.
/// </remarks>
internal sealed class DirectQuery
{
    private static readonly ResultReader<SiloResult?> ReadResult = static (_, in result) =>
        result.Value.IsEmpty ? null : SiloResult.Read(result.Value);

    private readonly KeyspaceCalls _calls;
    private readonly int _shardCount;

    /// <summary>The shards of each silo. The silo in this process has no channel, and is last so that the others start first.</summary>
    private readonly List<(IReadChannel? Channel, List<int> Shards)> _silos = new(4);
    private readonly ILocalShards? _local;

    /// <summary>Groups shards by the silo that can be asked for them.</summary>
    public DirectQuery(PreparedQuery query, ShardPipeline[] pipelines, List<int> shards)
    {
        (_calls, _shardCount) = (query.Calls, pipelines.Length);
        OperationDispatcher dispatcher = _calls.Dispatcher;
        bool mayStart = !dispatcher.HasWaitingCalls;
        foreach (int shard in shards)
        {
            ILocalShards? local = dispatcher.Router.FindLocal(shard);
            IReadChannel? channel = local is null ? dispatcher.Router.FindReadChannel(shard) : null;
            bool isDirect = mayStart && (local is not null || channel is not null)
                && !pipelines[shard].For(_calls.Name).HasUnsettledWrites;
            (isDirect ? ShardsOf(channel) : Excluded).Add(shard);
            _local ??= local;
        }
    }

    /// <summary>The shards that no silo is asked for.</summary>
    public List<int> Excluded { get; } = [];

    /// <summary>Returns each silo's request and result.</summary>
    /// <param name="query">The encoded query.</param>
    /// <param name="after">The position after which the rows start.</param>
    /// <param name="limitOf">Returns the number of rows to ask for, or null for all, given the number of a silo's shards.</param>
    /// <param name="settings">The settings of the call.</param>
    /// <param name="token">Cancels the call.</param>
    public async ValueTask<(SiloQuery Request, SiloResult Result)[]> RunAsync(
        byte[] query, byte[] after, Func<int, int?> limitOf, CallSettings settings, CancellationToken token)
    {
        var silos = new (SiloQuery Request, SiloResult Result)[_silos.Count];
        if (silos.Length == 0)
            return silos;
        OperationDispatcher dispatcher = _calls.Dispatcher;
        ManyOperation<SiloResult?> call = new(silos.Length, ReadResult);
        call.Begin(dispatcher.Calls, _calls.Name, OperationKind.ReadCommand, settings.ForPrimary, null, token, command: "GRID.QUERY");
        Task<SiloResult?[]> replies = call.UnwrapAsync().AsTask();
        for (int i = 0; i < silos.Length; i++)
        {
            (IReadChannel? channel, List<int> shards) = _silos[i];
            silos[i].Request = new SiloQuery(_calls.Name, query, after, limitOf(shards.Count), shards)
            {
                RoutingVersion = dispatcher.Routing.Version,
                ShardCount = _shardCount,
            };
            if (channel is not null)
            {
                new Receiver(call, i, shards[0], dispatcher.Work).Send(channel, silos[i].Request);
                continue;
            }

            silos[i].Result = _local!.Query(silos[i].Request);
            if (call.Accept(i, shards[0], default))
                call.Signal();
        }

        try
        {
            SiloResult?[] results = await replies.WaitAsync(TimeSpan.FromMilliseconds(settings.TimeoutMs), dispatcher.Clock.Time, token)
                .ConfigureAwait(false);
            for (int i = 0; i < silos.Length; i++)
                silos[i].Result ??= results[i] ?? silos[i].Request.Decline();
            return silos;
        }
        catch (TimeoutException)
        {
            throw PipelineErrors.PastDeadline(call, _silos[0].Shards[0], unknown: false, failureReason: null);
        }
    }

    private List<int> ShardsOf(IReadChannel? channel)
    {
        foreach ((IReadChannel? known, List<int> shards) in _silos)
        {
            if (known == channel)
                return shards;
        }

        List<int> added = new(_shardCount / 2);
        _silos.Insert(channel is null ? _silos.Count : 0, (channel, added));
        return added;
    }

    /// <summary>Completes one silo's part of the call.</summary>
    private sealed class Receiver(PendingOperation call, int index, int shard, IWorkQueue work) : IReplyReceiver
    {
        public void Send(IReadChannel channel, SiloQuery query)
        {
            PooledBuffer request = PooledBuffer.Rent(query.Query.Length + 256);
            query.Write(request);
            if (!channel.TrySend(FrameKind.Query, request, this, inline: false))
                Decline();
            request.Release();
        }

        public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations)
        {
            if (call.Accept(index, shard, new OperationResult { HasValue = true, Value = reply }))
                CompletionRun.In(ref continuations, work).Add(call);
        }

        public void OnFault(Exception fault, bool wasSent) => Decline();

        private void Decline()
        {
            IContinuations? continuations = null;
            OnReply([], ref continuations);
            continuations?.StartElsewhere();
        }
    }
}
