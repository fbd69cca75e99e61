using System.Text;
using Grid.Client;

namespace Grid.DurableStreams.Storage;

/// <summary>The explicit subscriptions of one partition. Each change is also appended to the log in the same step. Thread-safe.</summary>
internal sealed class SubscriptionStore(IKeyspace keyspace, string tag, PartitionStore partition)
{
    private readonly GridHash<Guid, byte[]> _subscriptions = keyspace.GetHash<Guid, byte[]>($"{tag}:subscriptions");
    private readonly byte[] _streamPrefix = Encoding.UTF8.GetBytes($"{tag}:subscribers:");

    /// <summary>The encoded <see cref="SetAsideSubscription"/> records, by ID.</summary>
    public GridHash<Guid, byte[]> SetAside { get; } = keyspace.GetHash<Guid, byte[]>($"{tag}:set-aside");

    /// <summary>Stores a subscription that is new or was set aside.</summary>
    /// <param name="subscription">The subscription.</param>
    /// <param name="start">The position of its first event, or null for the end of the log.</param>
    /// <returns>The ID of the last log entry that this call has appended.</returns>
    public async Task<StreamEntryId> AddAsync(Subscription subscription, EventPosition? start)
    {
        subscription = subscription with { Since = await partition.ReadLastIdAsync().ConfigureAwait(false) };
        GridBatch batch = new();
        batch.Add(_subscriptions, all => all.SetAsync(subscription.Id, subscription.Encode()));
        batch.Add(IdsOf(subscription.Stream), ids => ids.AddAsync(subscription.Id));
        batch.Add(SetAside, all => all.RemoveAsync(subscription.Id));
        GridBatchValue<StreamEntryId> last = partition.Append(batch, LogEntry.For(LogEntryKind.Subscribe, subscription).Encode());
        if (start is { } position)
            last = partition.Append(batch, RewindOf(subscription, position, keepsFailures: false));
        await batch.ExecuteAsync().ConfigureAwait(false);
        return last.Value;
    }

    /// <summary>Moves an explicit or implicit subscription to a position.</summary>
    /// <returns>The ID of the log entry that does so.</returns>
    public Task<StreamEntryId> RewindAsync(
        Subscription subscription, EventPosition start, bool keepsFailures, CancellationToken token = default) =>
        AppendAsync(RewindOf(subscription, start, keepsFailures), token);

    /// <summary>Asks the owner to make an event a dead letter, unless the subscription has passed it.</summary>
    public Task SkipAsync(Subscription subscription, EventPosition position, CancellationToken token) =>
        AppendAsync(new LogEntry(LogEntryKind.Events, subscription.Stream) { Skip = new(subscription.Id, position) }.Encode(), token);

    /// <summary>Removes a subscription if it exists.</summary>
    public async Task RemoveAsync(Subscription subscription, CancellationToken token = default)
    {
        GridBatch batch = StartRemoval(subscription);
        batch.Add(SetAside, all => all.RemoveAsync(subscription.Id));
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
    }

    /// <summary>Replaces a subscription with a record from which <see cref="AddAsync"/> can restore it.</summary>
    /// <returns>False if the subscription has already ended.</returns>
    public async Task<bool> TrySetAsideAsync(SetAsideSubscription record, CancellationToken token)
    {
        if (!await ExistsAsync(record.Subscription, token).ConfigureAwait(false))
            return false;
        GridBatch batch = StartRemoval(record.Subscription);
        batch.Add(SetAside, all => all.SetWithExpiryAsync(record.Subscription.Id, record.Encode(), SetAsideSubscription.Lifetime));
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        return true;
    }

    /// <summary>Returns whether a subscription is implicit or stored.</summary>
    public ValueTask<bool> ExistsAsync(Subscription subscription, CancellationToken token = default) =>
        subscription.IsImplicit ? new(true) : _subscriptions.ContainsAsync(subscription.Id, default, token);

    public async Task<Subscription[]> GetAsync(StreamId stream)
    {
        Guid[] ids = await IdsOf(stream).GetAllAsync().ConfigureAwait(false);
        GridValue<byte[]>[] records = await _subscriptions.GetManyAsync(ids).ConfigureAwait(false);
        return [.. records.Where(static record => record.Found).Select(static record => Subscription.Decode(record.Value!))];
    }

    /// <summary>Reads all subscriptions. One that changes meanwhile may be missing, and is found in the log.</summary>
    public async Task<List<Subscription>> GetAllAsync(CancellationToken token)
    {
        List<Subscription> all = [];
        await foreach (KeyValuePair<Guid, byte[]> record in _subscriptions.ScanAsync(cancellationToken: token).ConfigureAwait(false))
            all.Add(Subscription.Decode(record.Value));
        return all;
    }

    private static EncodedEntry RewindOf(Subscription subscription, EventPosition start, bool keepsFailures) =>
        (LogEntry.For(LogEntryKind.Rewind, subscription) with { Start = start, KeepsFailures = keepsFailures }).Encode();

    private GridBatch StartRemoval(Subscription subscription)
    {
        GridBatch batch = new();
        batch.Add(_subscriptions, all => all.RemoveAsync(subscription.Id));
        batch.Add(IdsOf(subscription.Stream), ids => ids.RemoveAsync(subscription.Id));
        partition.Append(batch, LogEntry.For(LogEntryKind.Unsubscribe, subscription).Encode());
        return batch;
    }

    /// <summary>Appends even to a full keyspace, whose backlog may drain only after the change.</summary>
    private async Task<StreamEntryId> AppendAsync(EncodedEntry change, CancellationToken token)
    {
        GridBatch batch = partition.StartDrainingBatch();
        GridBatchValue<StreamEntryId> entry = partition.Append(batch, change);
        await batch.ExecuteAsync(default, token).ConfigureAwait(false);
        return entry.Value;
    }

    /// <summary>The key ends with the length of the namespace, which would otherwise be ambiguous.</summary>
    private GridSet<Guid> IdsOf(StreamId stream)
    {
        byte[] suffix = Encoding.UTF8.GetBytes(FormattableString.Invariant($":{stream.Namespace.Length}"));
        byte[] key = [.. _streamPrefix, .. stream.FullKey.Span, .. suffix];
        return keyspace.GetSet<Guid>(key);
    }
}
