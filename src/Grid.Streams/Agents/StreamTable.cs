using System.Collections.Concurrent;
using Grid.Formats.Buffers;
using Grid.Streams.Items;
using Grid.Streams.Queues;
using Orleans.Streams;

namespace Grid.Streams.Agents;

/// <summary>
/// The streams that this silo produces, each on its own agent or direct route, and the inbound streams that other silos send to it. Agents
/// are added a few at a time and reused. They are never removed, because Orleans keeps their agents.
/// </summary>
/// <remarks>Thread-safe. Lookups are lock-free; creating and removing streams takes a lock.</remarks>
internal sealed class StreamTable(string name, StreamSetting setting, Action onAgentsAdded) : IStreamQueueMapper
{
    private const int AgentsAhead = 4;

    /// <summary>Enough that a new stream's subscription seldom pauses the agent of a busy one.</summary>
    private const int InboundAgents = 16;

    private readonly ConcurrentDictionary<StreamId, StreamQueue> _streams = new();
    private readonly Lock _lock = new();
    private readonly Stack<AgentQueue> _free = new();
    private readonly Queue<AgentQueue> _inbound = new();
    private readonly StreamSetting _inboundSetting = setting.ForInbound();
    private List<AgentQueue> _agents = [];
    private bool _isStopped;

    /// <summary>Queues items, see <see cref="StreamQueue{T}.Enqueue"/>. Takes ownership of their references, even on failure.</summary>
    public Task Enqueue<T>(StreamId id, ReadOnlySpan<T> items) => Enqueue(id, items, isInbound: false);

    /// <inheritdoc cref="IStreamInbox.DeliverAsync"/>
    public Task DeliverInboundAsync(StreamId id, PooledBuffer item)
    {
        Task queued = Enqueue(id, [item], isInbound: true);
        if (!queued.IsFaulted)
        {
            // The producer's silo applies the backpressure.
            queued.Ignore();
            return Find(id)?.WhenAtMost(0) ?? Task.CompletedTask;
        }

        // A later item must not follow the gap.
        Find(id)?.Fail(GridStreamFailureReason.DeliveryFailed);
        return queued;
    }

    /// <summary>Returns the stream's queue, or null.</summary>
    public StreamQueue? Find(StreamId id) => _streams.GetValueOrDefault(id);

    /// <summary>Invoked after a stream is added.</summary>
    public Action? Added { get; set; }

    /// <summary>Whether there are no streams.</summary>
    public bool IsEmpty => _streams.IsEmpty;

    /// <summary>Returns the state of every stream that this silo produces.</summary>
    public IReadOnlyList<GridStreamStatistics> GetStatistics() =>
        [.. _streams.Values.Where(static stream => !stream.IsInbound).Select(static stream => stream.GetStatistics())];

    /// <summary>Returns the agent queue with this ID.</summary>
    public AgentQueue GetAgent(QueueId id)
    {
        foreach (AgentQueue agent in Volatile.Read(ref _agents))
        {
            if (agent.Id.Equals(id))
                return agent;
        }

        throw new ArgumentException($"There is no agent queue {id} on this silo.", nameof(id));
    }

    /// <inheritdoc/>
    public IEnumerable<QueueId> GetAllQueues() => [.. Volatile.Read(ref _agents).Select(static l => l.Id)];

    /// <inheritdoc/>
    public QueueId GetQueueForStream(StreamId streamId) =>
        Find(streamId) is { } stream && AgentOf(stream) is { } agent
            ? agent.Id
            : throw new InvalidOperationException($"Stream {streamId} is not produced by this silo now.");

    /// <summary>Adds agents so that at least a few are free.</summary>
    public void AddAgentsAhead()
    {
        lock (_lock)
        {
            if (_free.Count > 0)
                return;
            var agents = new List<AgentQueue>(_agents);
            for (int i = 0; i < AgentsAhead; i++)
            {
                // Orleans' logs and metrics show this name, so it must not change.
                var agent = new AgentQueue(QueueId.GetQueueId($"{name}-lane", (uint)agents.Count, (uint)agents.Count));
                agents.Add(agent);
                _free.Push(agent);
            }

            Volatile.Write(ref _agents, agents);
        }

        onAgentsAdded();
    }

    /// <summary>Calls <see cref="StreamQueue.Sweep"/> on every stream and removes the closed ones.</summary>
    public void Sweep()
    {
        foreach (StreamQueue stream in _streams.Values)
        {
            if (stream.Sweep())
                RemoveClosed(stream);
        }
    }

    /// <summary>Fails all current and future streams.</summary>
    public void Stop()
    {
        lock (_lock)
        {
            _isStopped = true;
        }

        foreach (StreamQueue stream in _streams.Values)
            stream.Fail(GridStreamFailureReason.Stopped);
    }

    private static Task Refuse<T>(ReadOnlySpan<T> items, Exception exception)
    {
        foreach (T item in items)
        {
            if (item is not null)
                ItemKind<T>.Instance.Release(item);
        }

        return Task.FromException(exception);
    }

    private Task Enqueue<T>(StreamId id, ReadOnlySpan<T> items, bool isInbound)
    {
        if (FirstError(items) is { } error)
            return Refuse(items, new ArgumentException($"Stream {id}: {error}"));
        while (true)
        {
            if (!_streams.TryGetValue(id, out StreamQueue? stream))
                stream = Add<T>(id, isInbound);
            if (stream is null)
                return Refuse(items, GridStreamException.For(id, GridStreamFailureReason.TooManyStreams));
            if (stream is not StreamQueue<T> queue)
                return Refuse(items, new InvalidOperationException($"Stream {id} carries items of a type other than {typeof(T)}."));
            if (queue.Enqueue(items) is { } room)
            {
                (stream.WakeSignal as DirectSender)?.Send(stream);
                return room;
            }

            // The stream was just closed as idle. Remove it and retry.
            RemoveClosed(stream);
        }
    }

    private StreamQueue? Add<T>(StreamId id, bool isInbound)
    {
        StreamQueue stream;
        lock (_lock)
        {
            if (_streams.TryGetValue(id, out StreamQueue? other))
                return other;
            if (_streams.Count >= setting.Options.StreamsMax && !MakeRoom())
                return null;
            if (!isInbound && typeof(T) == typeof(PooledBuffer) && setting.DirectRoutes?.Find(id) is { } route)
            {
                stream = new StreamQueue<T>(id, setting, new DirectSender(route, AssignAgent));
            }
            else
            {
                AgentQueue agent = isInbound ? NextInboundAgent() : TakeAgent();
                stream = new StreamQueue<T>(id, isInbound ? _inboundSetting : setting, agent);
                agent.Add(stream);
            }

            if (_isStopped)
                stream.Fail(GridStreamFailureReason.Stopped);
            _streams[id] = stream;
        }

        Added?.Invoke();
        return stream;
    }

    private static AgentQueue? AgentOf(StreamQueue stream) =>
        stream.WakeSignal is DirectSender direct ? direct.Fallback : (AgentQueue)stream.WakeSignal;

    private AgentQueue AssignAgent(StreamQueue stream)
    {
        AgentQueue agent = TakeAgent();
        agent.Add(stream);
        return agent;
    }

    private AgentQueue NextInboundAgent()
    {
        AgentQueue agent = _inbound.Count < InboundAgents ? TakeAgent() : _inbound.Dequeue();
        _inbound.Enqueue(agent);
        return agent;
    }

    private AgentQueue TakeAgent()
    {
        lock (_lock)
        {
            AddAgentsAhead();
            return _free.Pop();
        }
    }

    /// <summary>Removes an idle stream with an unreported failure, so that such streams cannot fill the table.</summary>
    private bool MakeRoom()
    {
        foreach (StreamQueue stream in _streams.Values)
        {
            if (!stream.ForgetFailure())
                continue;
            RemoveClosed(stream);
            return true;
        }

        return false;
    }

    private void RemoveClosed(StreamQueue stream)
    {
        if (!_streams.TryRemove(KeyValuePair.Create(stream.Id, stream)) || AgentOf(stream) is not { } agent)
            return;
        agent.Remove(stream);
        if (stream.IsInbound)
            return;
        lock (_lock)
        {
            _free.Push(agent);
        }
    }

    private string? FirstError<T>(ReadOnlySpan<T> items)
    {
        foreach (T item in items)
        {
            if (ItemKind<T>.Instance.ErrorOf(item) is { } error)
                return error;
            int bytes = ItemKind<T>.Instance.SizeOf(item);
            if (bytes > setting.Options.BytesPerItemMax)
                return $"an item of {bytes} bytes is over {nameof(GridStreamOptions.BytesPerItemMax)} = {setting.Options.BytesPerItemMax}.";
        }

        return null;
    }
}
