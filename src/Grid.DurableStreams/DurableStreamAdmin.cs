using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams;

/// <summary>Inspects a durable stream provider and manages its dead letters. It needs neither Orleans nor the types of the events.</summary>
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
            partitions.Max(static partition => partition.BacklogBytes));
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
            if (!await partition.Subscriptions.ExistsAsync(subscription, cancellationToken).ConfigureAwait(false))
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

    private static StreamDeadLetter ToDeadLetter(GridStreamEntry<byte[]> entry)
    {
        var letter = StoredDeadLetter.Decode(entry.Value);
        return new StreamDeadLetter
        {
            Id = entry.Id,
            StreamId = letter.Subscription.Stream,
            SubscriptionId = letter.Subscription.Id,
            Consumer = letter.Subscription.Consumer,
            PublishedAt = DateTimeOffset.FromUnixTimeMilliseconds((long)letter.Position.Milliseconds),
            Attempts = letter.Attempts,
            Error = letter.Error,
            Payload = letter.Payload,
        };
    }
}
