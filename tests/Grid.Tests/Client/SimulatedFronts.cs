using Grid.Client.Contracts;
using Grid.Client.Routes;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Transport.Connections;

namespace Grid.Tests.Client;

/// <summary>
/// Two simulated silo fronts, each serving every second shard. Bundles and their replies are subject to call faults, replies are split into
/// a random number of parts, and routes come and go.
/// </summary>
internal sealed class SimulatedFronts
{
    private readonly SimulatedCluster _cluster;
    private readonly int _maxInFlight;
    private readonly MonotonicClock _clock;
    private readonly SiloRoute[] _routes = new SiloRoute[2];
    private readonly RequestConnection?[] _connections = new RequestConnection?[2];

    public SimulatedFronts(SimulatedCluster cluster, int maxInFlight)
    {
        _cluster = cluster;
        _maxInFlight = maxInFlight;
        _clock = new MonotonicClock(cluster.Time);
        cluster.After(0, Look);
    }

    /// <summary>The routes that the client uses.</summary>
    public RouteTable Routes { get; } = new();

    /// <summary>The number of bundles sent and of the batches in them.</summary>
    public (int Bundles, int Batches) Sent { get; private set; }

    /// <summary>The number of batches that arrived on direct connections.</summary>
    public int DirectBatches { get; private set; }

    /// <summary>The number of replies that carried a continuation ticket.</summary>
    public int PartialReplies { get; private set; }

    /// <summary>Simulates front discovery once a second: replaces broken routes, and sometimes maps shards to the wrong front.</summary>
    private void Look()
    {
        for (int i = 0; i < _routes.Length; i++)
        {
            int silo = i;
            if (_cluster.IsDirect && _connections[i] is not { IsOpen: true })
                _connections[i] = new SimulatedConnection(_cluster, () => DirectBatches++).Client;
            if (_routes[i] is null or { IsBroken: true })
                _routes[i] = new SiloRoute(() => _connections[silo], new BundleChannel(new Front(this), new ShardRouter(_cluster), _maxInFlight, _cluster, _clock));
        }

        SiloRoute?[] routes = [.. _cluster.Shards.Select((_, shard) =>
            _cluster.Random.Next(5) == 0 ? null : _routes[(shard + (_cluster.Random.Next(4) == 0 ? 1 : 0)) % _routes.Length])];
        (Routes.Routes, Routes.PrimaryRoutes) = (routes, routes);
        _cluster.After(300 + _cluster.Random.Next(700), Look);
    }

    private sealed class Front(SimulatedFronts fronts) : IBundleCarrier
    {
        private readonly SimulatedCluster _cluster = fronts._cluster;
        private readonly Dictionary<long, Call> _calls = [];
        private long _nextTicket;

        public ValueTask<BatchBundle> ExecuteAsync(BatchBundle bundle)
        {
            fronts.Sent = (fronts.Sent.Bundles + 1, fronts.Sent.Batches + bundle.Count);
            Call call = new(this, ++_nextTicket);
            return Suffer(() =>
            {
                call.Missing = bundle.Count;
                for (int i = 0; i < bundle.Count; i++)
                {
                    (int place, PooledBuffer blob) = bundle[i];
                    RequestHeader.TryReadShard(blob.Span, out int shard);
                    if (_cluster.Random.NextDouble() < _cluster.Misfortunes.Lost / 4)
                        call.Take(place, PooledBuffer.Rent(1));
                    else
                        _cluster.Arrive(shard, blob, reply => _cluster.After(_cluster.Random.Next(3) == 0 ? _cluster.Random.Next(100) : 0, () => call.Take(place, reply)));
                }

                return call.AnswerAsync();
            });
        }

        public ValueTask<BatchBundle> CollectAsync(long ticket) => Suffer(() =>
            _calls.Remove(ticket, out Call? call) ? call.AnswerAsync() : throw new InvalidOperationException("no such ticket"));

        private ValueTask<BatchBundle> Suffer(Func<Task<BatchBundle>> arrive)
        {
            double fate = _cluster.Random.NextDouble();
            Misfortunes m = _cluster.Misfortunes;
            if ((fate -= m.Refused) < 0)
                throw new InvalidOperationException("not connected");
            TaskCompletionSource<BatchBundle> answer = new();
            if ((fate -= m.Lost) < 0)
                _cluster.After(_cluster.Delay(), () => answer.TrySetException(new InvalidOperationException("rejected")));
            else if ((fate -= m.ReplyLost) < 0)
                LoseReply(arrive, answer);
            else if ((fate -= m.Silent) < 0)
                BeSilent(arrive, answer);
            else
                _cluster.After(_cluster.Delay(), () => _ = AnswerLaterAsync(arrive, answer));
            return new(answer.Task);
        }

        private void LoseReply(Func<Task<BatchBundle>> arrive, TaskCompletionSource<BatchBundle> answer)
        {
            _cluster.After(_cluster.Random.Next(400), () => _ = DropAsync(arrive));
            _cluster.After(_cluster.Random.Next(200), () => answer.TrySetException(new InvalidOperationException("the silo is gone")));
        }

        private void BeSilent(Func<Task<BatchBundle>> arrive, TaskCompletionSource<BatchBundle> answer)
        {
            if (_cluster.Random.Next(2) == 0)
                _cluster.After(_cluster.Random.Next(400), () => _ = DropAsync(arrive));
            _cluster.After(30_000, () => answer.TrySetException(new TimeoutException("no response")));
        }

        private async Task AnswerLaterAsync(Func<Task<BatchBundle>> arrive, TaskCompletionSource<BatchBundle> answer)
        {
            try
            {
                BatchBundle replies = await arrive().ConfigureAwait(false);
                _cluster.After(_cluster.Delay(), () => answer.TrySetResult(replies));
            }
            catch (InvalidOperationException refusal)
            {
                answer.TrySetException(refusal);
            }
        }

        private static async Task DropAsync(Func<Task<BatchBundle>> arrive)
        {
            try
            {
                (await arrive().ConfigureAwait(false)).ReleaseReceived();
            }
            catch (InvalidOperationException)
            {
                // The ticket was already used, and no caller waits for the reply.
            }
        }

        /// <summary>A bundle at the front. It replies with the available results after a random delay.</summary>
        private sealed class Call(Front front, long ticket)
        {
            private readonly List<(int Place, PooledBuffer Blob)> _ready = [];

            public int Missing { get; set; }

            public void Take(int place, PooledBuffer reply)
            {
                Missing--;
                _ready.Add((place, reply.HandOver()));
            }

            public Task<BatchBundle> AnswerAsync()
            {
                TaskCompletionSource<BatchBundle> answer = new();
                SimulatedCluster cluster = front._cluster;
                cluster.After(cluster.Random.Next(3) == 0 ? 0 : cluster.Random.Next(60), () =>
                {
                    long more = Missing == 0 ? 0 : (ticket << 20) + ++front._nextTicket;
                    if (more != 0)
                    {
                        front._calls.Add(more, this);
                        front.Partial();
                    }

                    BatchBundle replies = new(_ready.Count, more);
                    foreach ((int place, PooledBuffer blob) in _ready)
                        replies.Add(place, blob);
                    _ready.Clear();
                    answer.SetResult(replies);
                });
                return answer.Task;
            }
        }

        private void Partial() => fronts.PartialReplies++;
    }
}
