using Grid.Client;
using Grid.DurableStreams.Storage;
using Orleans.Metadata;

namespace Grid.DurableStreams;

/// <summary>Manages a durable stream provider's subscriptions and dead letters. It needs neither Orleans nor the events' types.</summary>
/// <remarks>An instance is a thread-safe reference that holds no data. Its methods throw the exceptions of <see cref="IKeyspace"/>.</remarks>
public sealed class DurableStreamAdmin
{
    /// <summary>The prefix of every provider's keyspace, which the provider's name follows.</summary>
    public const string KeyspacePrefix = "orleans:streams:";

    private const int MaxListed = 200;

    private readonly IGrid _grid;
    private readonly ProviderStore _store;

    internal DurableStreamAdmin(IGrid grid, string name)
    {
        ArgumentNullException.ThrowIfNull(grid);
        ProviderStore.ValidateName(name);
        _grid = grid;
        _store = new ProviderStore(grid, name, Durability.Replicated);
    }

    /// <summary>Gets the provider's name.</summary>
    public string Name => _store.Name;

    /// <summary>Gets the name of the provider's keyspace, to which permissions and size limits apply.</summary>
    public string KeyspaceName => KeyspacePrefix + Name;

    /// <summary>Reads the progress of all partitions. It needs no running provider.</summary>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public async Task<DurableStreamStatus> GetStatusAsync(CancellationToken cancellationToken = default)
    {
        (int count, _) = await _store.ReadSettingsAsync(cancellationToken).ConfigureAwait(false);
        if (count == 0)
            return default;
        DateTimeOffset now = _grid.TimeProvider.GetUtcNow();
        DurableStreamStatus[] partitions = await Task
            .WhenAll(Enumerable.Range(0, count).Select(index => _store.GetPartition(index).GetStatusAsync(now, cancellationToken)))
            .ConfigureAwait(false);
        return new DurableStreamStatus(
            partitions.Sum(static partition => partition.Lag),
            partitions.Max(static partition => partition.OldestAge),
            await _store.DeadLetters.CountAsync(default, cancellationToken).ConfigureAwait(false),
            partitions.Max(static partition => partition.BacklogBytes))
        {
            QuotaUsage = partitions.Max(static partition => partition.QuotaUsage),
            AbandonedSubscriptions = partitions.Sum(static partition => partition.AbandonedSubscriptions),
            SetAsideSubscriptions = partitions.Sum(static partition => partition.SetAsideSubscriptions),
        };
    }

    /// <summary>Lists dead letters, oldest first.</summary>
    /// <param name="after">The ID after which to start. The default value is the start of the list.</param>
    /// <param name="count">The maximum number of dead letters, from 1 to 200.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public async Task<IReadOnlyList<StreamDeadLetter>> GetDeadLettersAsync(
        StreamEntryId after = default, int count = 100, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, MaxListed);
        return await _store.DeadLetters.ScanAsync(after, Math.Min(count, PartitionStore.PageEntries), default, cancellationToken)
            .Take(count)
            .Select(ToDeadLetter)
            .ToListAsync(cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Moves a dead letter to the end of its stream. Only the subscription that failed receives it, with a new token and a full set of
    /// attempts.
    /// </summary>
    /// <param name="id">The dead letter's <see cref="StreamDeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the dead letter does not exist. Of concurrent calls for one dead letter, one returns true.</returns>
    /// <exception cref="InvalidOperationException">The subscription no longer exists. The dead letter is kept.</exception>
    public async Task<bool> ReplayDeadLetterAsync(StreamEntryId id, CancellationToken cancellationToken = default)
    {
        (int partitions, Durability durability) = await _store.ReadSettingsAsync(cancellationToken).ConfigureAwait(false);
        GridTransactionOptions options = new() { Durability = durability };
        return await _grid.RunTransactionAsync(ReplayAsync, options, cancellationToken).ConfigureAwait(false);

        async Task<bool> ReplayAsync(IGridTransaction transaction)
        {
            GridStream<byte[]> enlisted = transaction.Enlist(_store.DeadLetters);
            if (await enlisted.RangeAsync(id, id, cancellationToken: cancellationToken).ConfigureAwait(false) is not [var entry])
                return false;
            var letter = StoredDeadLetter.Decode(entry.Value);
            Subscription subscription = letter.Subscription;
            PartitionStore partition = _store.GetPartition(ProviderStore.PartitionOf(subscription.Stream, partitions));
            if (await HasEndedAsync(partition, subscription, cancellationToken).ConfigureAwait(false))
            {
                throw new InvalidOperationException(
                    $"Dead letter {id} cannot be replayed, because {subscription.Consumer} has unsubscribed from stream " +
                    $"{subscription.Stream}. Delete it, or publish its event again.");
            }

            transaction.Add(_store.DeadLetters, letters => letters.RemoveManyAsync([id]));
            partition.Append(transaction, letter.ToReplay().Encode());
            return true;
        }
    }

    /// <summary>Deletes a dead letter.</summary>
    /// <param name="id">The dead letter's <see cref="StreamDeadLetter.Id"/>.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the dead letter does not exist.</returns>
    public async Task<bool> DeleteDeadLetterAsync(StreamEntryId id, CancellationToken cancellationToken = default) =>
        await _store.DeadLetters.RemoveManyAsync([id], default, cancellationToken).ConfigureAwait(false) > 0;

    /// <summary>Lists subscriptions, starting with the one whose undelivered event is oldest.</summary>
    /// <param name="stream">The stream, or null for all subscriptions that are explicit or have undelivered events.</param>
    /// <param name="count">The maximum number of subscriptions, at least 1.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    public async Task<IReadOnlyList<StreamSubscriptionStatus>> GetSubscriptionsAsync(
        StreamId? stream = null, int count = 100, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        DateTimeOffset now = _grid.TimeProvider.GetUtcNow();
        return await SubscriptionDirectory.ListAsync(_store, stream, cancellationToken)
            .Select(listed => listed.ToStatus(now))
            .OrderByDescending(static status => (status.OldestAge, status.Lag, status.SetAsideAt, status.Id))
            .Take(count)
            .ToListAsync(cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Has a subscription's first undelivered event made a dead letter, even beyond the limit of dead letters.</summary>
    /// <remarks>The partition's silo does so shortly after the call, unless the event has been handled by then.</remarks>
    /// <param name="id">The subscription's ID.</param>
    /// <param name="stream">Its stream, or null to search all. An implicit subscription without undelivered events needs it.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the subscription does not exist or has no undelivered event.</returns>
    public async Task<bool> SkipEventAsync(Guid id, StreamId? stream = null, CancellationToken cancellationToken = default)
    {
        if (await FindAsync(id, stream, cancellationToken).ConfigureAwait(false) is not { Cursor: not null } found)
            return false;
        await found.Partition.Subscriptions.SkipAsync(found.Subscription, found.Next, cancellationToken).ConfigureAwait(false);
        return true;
    }

    /// <summary>Delivers a subscription's retained events again from a time on, with new attempts. It skips no undelivered event.</summary>
    /// <remarks>It restores a subscription that was set aside. See also <see cref="HasTrimmedEventsAsync"/>.</remarks>
    /// <param name="id">The subscription's ID.</param>
    /// <param name="time">The time of publishing from which to start.</param>
    /// <param name="stream">Its stream, or null to search all. An implicit subscription without undelivered events needs it.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the subscription does not exist.</returns>
    public async Task<bool> RewindSubscriptionAsync(
        Guid id, DateTimeOffset time, StreamId? stream = null, CancellationToken cancellationToken = default)
    {
        if (await FindAsync(id, stream, cancellationToken).ConfigureAwait(false) is not { } found)
            return false;
        SubscriptionStore store = found.Partition.Subscriptions;
        Task rewinding = found.SetAside is null
            ? store.RewindAsync(found.Subscription, found.StartOfRewind(time), keepsFailures: false, cancellationToken)
            : store.AddAsync(found.Subscription, found.StartOfRewind(time)).WaitAsync(cancellationToken);
        await rewinding.ConfigureAwait(false);
        return true;
    }

    /// <summary>Checks whether a rewind to a time would be incomplete, because some of its events are no longer retained.</summary>
    /// <param name="id">The subscription's ID.</param>
    /// <param name="time">The time of publishing from which to start.</param>
    /// <param name="stream">Its stream, or null to search all. An implicit subscription without undelivered events needs it.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if all the events are retained, or the subscription does not exist.</returns>
    public async Task<bool> HasTrimmedEventsAsync(
        Guid id, DateTimeOffset time, StreamId? stream = null, CancellationToken cancellationToken = default) =>
        await FindAsync(id, stream, cancellationToken).ConfigureAwait(false) is { } found
        && await found.Partition.TrimMarks.HasGapAsync(found.Subscription.Stream, found.StartOfRewind(time), cancellationToken)
            .ConfigureAwait(false);

    /// <summary>Discards a subscription's undelivered events and ends it. An implicit subscription continues with new events.</summary>
    /// <param name="id">The subscription's ID.</param>
    /// <param name="stream">Its stream, or null to search all. An implicit subscription without undelivered events needs it.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the subscription does not exist.</returns>
    public async Task<bool> RemoveSubscriptionAsync(Guid id, StreamId? stream = null, CancellationToken cancellationToken = default)
    {
        if (await FindAsync(id, stream, cancellationToken).ConfigureAwait(false) is not { } found)
            return false;
        await found.Partition.Subscriptions.RemoveAsync(found.Subscription, cancellationToken).ConfigureAwait(false);
        return true;
    }

    /// <summary>Ends the implicit subscriptions of a grain class that you have deleted, and discards their undelivered events.</summary>
    /// <remarks>It has no effect on a grain type that a running silo has.</remarks>
    /// <param name="type">The grain type, as in <see cref="StreamSubscriptionStatus.Consumer"/>.</param>
    /// <param name="cancellationToken">A token to cancel the call.</param>
    /// <returns>False if the type has no implicit subscriptions.</returns>
    public async Task<bool> RetireGrainTypeAsync(GrainType type, CancellationToken cancellationToken = default)
    {
        ProviderStore store = await OpenForWritingAsync(cancellationToken).ConfigureAwait(false);
        Dictionary<GrainType, GrainBindings> types = await store.GrainTypes.GetAllAsync(cancellationToken).ConfigureAwait(false);
        if (types.GetValueOrDefault(type) is not { Bindings.IsEmpty: false })
            return false;
        await store.GrainTypes.SetAsync(new GrainBindings(type, []), cancellationToken).ConfigureAwait(false);
        return true;
    }

    private static StreamDeadLetter ToDeadLetter(GridStreamEntry<byte[]> entry)
    {
        var letter = StoredDeadLetter.Decode(entry.Value);
        return new StreamDeadLetter
        {
            Id = entry.Id,
            StreamId = letter.Subscription.Stream,
            SubscriptionId = letter.Subscription.Id,
            Consumer = letter.Subscription.Consumer,
            PublishedAt = letter.Position.Time,
            Attempts = letter.Attempts,
            Error = letter.Error,
            Payload = letter.Payload,
            ErrorDetails = letter.ErrorDetails.Length == 0 ? null : letter.ErrorDetails,
            PayloadText = letter.PayloadText.Length == 0 ? null : letter.PayloadText,
        };
    }

    private async Task<bool> HasEndedAsync(PartitionStore partition, Subscription subscription, CancellationToken token)
    {
        if (!subscription.IsImplicit)
            return !await partition.Subscriptions.ExistsAsync(subscription, token).ConfigureAwait(false);
        Dictionary<GrainType, GrainBindings> types = await _store.GrainTypes.GetAllAsync(token).ConfigureAwait(false);
        return types.GetValueOrDefault(subscription.Consumer.Type) is { Bindings.IsEmpty: true };
    }

    /// <summary>Returns a store with the durability that the provider's silos use.</summary>
    private async Task<ProviderStore> OpenForWritingAsync(CancellationToken token) =>
        new(_grid, Name, (await _store.ReadSettingsAsync(token).ConfigureAwait(false)).Durability);

    private async Task<ListedSubscription?> FindAsync(Guid id, StreamId? stream, CancellationToken token) =>
        await SubscriptionDirectory.ListAsync(await OpenForWritingAsync(token).ConfigureAwait(false), stream, token)
            .FirstOrDefaultAsync(listed => listed.Subscription.Id == id, token)
            .ConfigureAwait(false);
}
