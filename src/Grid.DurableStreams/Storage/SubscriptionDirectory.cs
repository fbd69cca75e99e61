using System.Runtime.CompilerServices;
using Orleans.Metadata;
using Orleans.Streams;

namespace Grid.DurableStreams.Storage;

/// <summary>Lists the subscriptions of a provider from its stored data, for operators.</summary>
internal static class SubscriptionDirectory
{
    /// <summary>Lists the subscriptions of one stream, or else all that are explicit or have undelivered events.</summary>
    public static async IAsyncEnumerable<ListedSubscription> ListAsync(
        ProviderStore store, StreamId? stream, [EnumeratorCancellation] CancellationToken token)
    {
        (int count, _) = await store.ReadSettingsAsync(token).ConfigureAwait(false);
        for (int index = 0; index < count; index++)
        {
            if (stream is not null && ProviderStore.PartitionOf(stream.Value, count) != index)
                continue;
            PartitionStore partition = store.GetPartition(index);
            Checkpoint checkpoint = await partition.ReadCheckpointAsync(token).ConfigureAwait(false);
            List<Subscription> stored = stream is { } one
                ? [.. await partition.Subscriptions.GetAsync(one).ConfigureAwait(false), .. await FindImplicitAsync(one).ConfigureAwait(false)]
                : await partition.Subscriptions.GetAllAsync(token).ConfigureAwait(false);
            var idle = stored.DistinctBy(static subscription => subscription.Id).ToDictionary(static subscription => subscription.Id);
            foreach (DetailedCursor cursor in checkpoint.DetailedCursors)
            {
                Subscription subscription = cursor.Stored.Subscription;
                if (idle.Remove(subscription.Id) || (subscription.IsImplicit && (stream is null || subscription.Stream == stream)))
                    yield return new ListedSubscription(subscription, partition, checkpoint, cursor);
            }

            foreach (Subscription subscription in idle.Values)
                yield return new ListedSubscription(subscription, partition, checkpoint, Cursor: null);
            await foreach ((_, byte[] bytes) in partition.Subscriptions.SetAside.ScanAsync(cancellationToken: token).ConfigureAwait(false))
            {
                var record = SetAsideSubscription.Decode(bytes);
                if (stream is null || record.Subscription.Stream == stream)
                    yield return new ListedSubscription(record.Subscription, partition, checkpoint, Cursor: null) { SetAside = record };
            }
        }

        async Task<IEnumerable<Subscription>> FindImplicitAsync(StreamId id) =>
            from grain in (await store.GrainTypes.GetAllAsync(token).ConfigureAwait(false)).Values
            where grain.Bindings.Any(binding => Matches(binding[WellKnownGrainTypeProperties.StreamBindingPatternKey], id))
            select Subscription.Implicit(store.Name, id, GrainId.Create(grain.GrainType, default(IdSpan)));
    }

    /// <summary>Only Orleans' own predicates are available without the application.</summary>
    private static bool Matches(string pattern, StreamId stream) =>
        stream.GetNamespace() is { } name
        && new DefaultStreamNamespacePredicateProvider().TryGetPredicate(pattern, out IStreamNamespacePredicate? predicate)
        && predicate.IsMatch(name);
}

/// <summary>A subscription, its partition's checkpoint, and its cursor there if it has undelivered events.</summary>
internal sealed record ListedSubscription(Subscription Subscription, PartitionStore Partition, Checkpoint Checkpoint, DetailedCursor? Cursor)
{
    public SetAsideSubscription? SetAside { get; init; }

    /// <summary>A position before which all events are done.</summary>
    public EventPosition Next => Cursor?.Stored.Next ?? SetAside?.Next ?? EventPosition.At(EventPosition.After(Checkpoint.Watermark));

    /// <summary>Returns the position at which a rewind to a time starts, which skips no undelivered event.</summary>
    public EventPosition StartOfRewind(DateTimeOffset time)
    {
        EventPosition requested = new((ulong)Math.Max(0, time.ToUnixTimeMilliseconds()), 0, 0);
        return requested < Next ? requested : Next;
    }

    public StreamSubscriptionStatus ToStatus(DateTimeOffset now)
    {
        long oldestMs = Math.Max((long)Next.Milliseconds, Checkpoint.OldestPendingMs);
        FailureHistory failures = Cursor?.Details.Failures ?? FailureHistory.None;
        string error = SetAside is null ? failures.Error : $"Set aside at {SetAside.Time.UtcDateTime:s}Z. {FailureHistory.NoObserver}";
        return new StreamSubscriptionStatus
        {
            Id = Subscription.Id,
            StreamId = Subscription.Stream,
            Consumer = Subscription.Consumer,
            IsImplicit = Subscription.IsImplicit,
            Lag = Cursor?.Details.Lag ?? 0,
            OldestAge = TimeSpan.FromMilliseconds(Cursor is null ? 0 : Math.Max(0, now.ToUnixTimeMilliseconds() - oldestMs)),
            Attempts = failures.Attempts,
            LastError = error.Length == 0 ? null : error,
            SetAsideAt = SetAside?.Time,
        };
    }
}
