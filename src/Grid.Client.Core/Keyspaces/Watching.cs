using System.Runtime.CompilerServices;
using System.Text;
using Grid.Client.Feeds;
using Grid.Client.Pipelines;
using Grid.Client.Routing;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Client.Keyspaces;

/// <summary>The conversions that a keyspace uses for changes.</summary>
/// <param name="Key">Deserializes a key.</param>
/// <param name="Value">Deserializes a value.</param>
/// <param name="Write">Serializes a key.</param>
internal sealed record ChangeForm<TKey, TValue>(Scan.Convert<TKey> Key, Scan.Convert<TValue> Value, Func<TKey, byte[]> Write);

/// <summary>Enumerates the changes to a keyspace.</summary>
internal static class Watching
{
    private static readonly TimeSpan SilentAfterMin = TimeSpan.FromSeconds(5);

    /// <summary>Validates the arguments eagerly and returns the lazy enumeration.</summary>
    /// <param name="calls">The keyspace.</param>
    /// <param name="key">The single key to watch, or null to use the prefix in the options.</param>
    /// <param name="options">The watch options.</param>
    /// <param name="form">Converts keys and values.</param>
    /// <param name="token">Cancels the enumeration.</param>
    public static IAsyncEnumerable<GridChange<TKey, TValue>> Run<TKey, TValue>(
        KeyspaceCalls calls, byte[]? key, WatchOptions options, ChangeForm<TKey, TValue> form, CancellationToken token)
    {
        if (key is not null)
            Checks.Key(key);
        if (options.Prefix.Length > GridLimits.KeyBytesMax)
            throw new ArgumentException($"A prefix of {options.Prefix.Length} bytes exceeds the maximum key size ({GridLimits.KeyBytesMax}).", nameof(options));
        if (options.SilentAfter is { } silence && (silence < SilentAfterMin || silence > GridLimits.TimeoutMax))
            throw new ArgumentOutOfRangeException(nameof(options), silence, $"{nameof(WatchOptions.SilentAfter)} must be 5 s to 1 day.");
        return Walk(calls, key, options with { Prefix = key ?? options.Prefix, Position = options.Position ?? new ChangePosition() }, form, token, default);
    }

    /// <summary>Returns the current position of all shards. With <paramref name="withEvents"/>, they record events from there on.</summary>
    public static async ValueTask<ChangePosition> NowAsync(KeyspaceCalls calls, CallOptions options, CancellationToken token, bool withEvents = false)
    {
        int timeoutMs = calls.Settings(options).TimeoutMs;
        await calls.Dispatcher.OpenAsync(timeoutMs, token).ConfigureAwait(false);
        timeoutMs = calls.Dispatcher.Cluster.BeginCall(timeoutMs);
        ShardPipeline[] shards = calls.Dispatcher.Shards;
        ChangePosition position = new();
        using ChangeReader reader = new(calls.Feeds, calls.Name, new() { Position = position, WithEvents = withEvents }, shards, 0, shards.Length);
        try
        {
            await reader.Started.WaitAsync(TimeSpan.FromMilliseconds(timeoutMs), calls.Dispatcher.Clock.Time, token).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw ChangeFeeds.NotStarted(calls.Name, timeoutMs);
        }

        return position;
    }

    private static async IAsyncEnumerable<GridChange<TKey, TValue>> Walk<TKey, TValue>(
        KeyspaceCalls calls,
        byte[]? key,
        WatchOptions options,
        ChangeForm<TKey, TValue> form,
        CancellationToken callToken,
        [EnumeratorCancellation] CancellationToken loopToken)
    {
        using CancellationTokenSource both = CancellationTokenSource.CreateLinkedTokenSource(callToken, loopToken);
        await calls.Dispatcher.OpenAsync(calls.Settings(default).TimeoutMs, both.Token).ConfigureAwait(false);
        ShardPipeline[] shards = calls.Dispatcher.Shards;

        // Other watches cover all shards even in a single-shard keyspace, so that they miss nothing when its routing changes. So does a
        // prefix that matches a rule, because a longer key can have a hash tag.
        bool isOfOneShard = key is not null || ShardHash.TryGetTag(options.Prefix.Span, out _);
        int first = isOfOneShard ? calls.Dispatcher.Routing.ShardOf(calls.Name, options.Prefix.Span, shards.Length) : 0;
        int end = isOfOneShard ? first + 1 : shards.Length;
        using ChangeReader reader = new(calls.Feeds, calls.Name, options, shards, first, end);
        List<GridChange<TKey, TValue>> changes = [];
        KeyPlacement atStart = calls.Dispatcher.Routing.PlacementOf(calls.Name);
        while (true)
        {
            ReadPage page = await reader.ReadAsync(both.Token).ConfigureAwait(false);
            long lineage = Read(calls, page, key, form, atStart, changes);
            foreach (GridChange<TKey, TValue> change in changes)
            {
                if (change.Version != 0)
                    reader.Position.Set(page.Shard.Shard, change.Version, lineage);
                yield return change;
            }

            page.Shard.Finish(page);
        }
    }

    private static long Read<TKey, TValue>(
        KeyspaceCalls calls,
        in ReadPage page,
        byte[]? only,
        ChangeForm<TKey, TValue> form,
        KeyPlacement atStart,
        List<GridChange<TKey, TValue>> changes)
    {
        changes.Clear();
        int shard = page.Shard.Shard;
        int shardCount = page.Shard.Reader.ShardCount;
        KeyPlacement placement = calls.Dispatcher.Routing.PlacementOf(calls.Name);
        if (page.Bytes is not { } bytes)
        {
            changes.Add(OfAll(GridChangeKind.Silent, 0));
            return 0;
        }

        ChangePageReader reader = new(bytes);
        if (reader.Missed)
            changes.Add(OfAll(GridChangeKind.Missed, 0));
        while (reader.TryRead(out EntryChange change))
        {
            if (change.Kind == MutationKind.Clear)
            {
                changes.Add(OfAll(GridChangeKind.Cleared, change.Version));
                continue;
            }

            if (!page.Shard.Reader.Concerns(change) || (only is not null && change.Key.Length != only.Length))
                continue;
            ReadOnlyMemory<byte> key = Scan.Within(bytes, change.Key);
            bool hasValue = change.Kind == MutationKind.Set && page.Shard.Reader.WithValues;
            ReadOnlyMemory<byte>? value = hasValue ? Scan.Within(bytes, change.Value) : default(ReadOnlyMemory<byte>?);
            changes.Add(new GridChange<TKey, TValue>(
                KindOf(change),
                Scan.Read(calls, shard, (form.Key, form.Value), (key, value), change.Version, change.ExpiryUnixMs))
            {
                Place = new ChangePlace<TKey>(form.Write, shard, shardCount, placement, key),
                Events = change.Kind == MutationKind.Compound ? Encoding.ASCII.GetString(change.Value) : null,
            });
        }

        return reader.Lineage;

        // A shard reports the keys that have moved away from it as missed changes.
        GridChange<TKey, TValue> OfAll(GridChangeKind kind, ulong version) => new(kind, new(default!, default, version, null))
        {
            Place = new(form.Write, shard, shardCount, placement, null) { Earlier = kind == GridChangeKind.Missed ? atStart : null },
        };
    }

    private static GridChangeKind KindOf(in EntryChange change) => (change.Kind, change.Removal) switch
    {
        _ when change.IsOfCollection => GridChangeKind.CollectionChanged,
        (MutationKind.Set, _) => GridChangeKind.Set,
        (MutationKind.Expire, _) => GridChangeKind.ExpiryChanged,
        (_, EntryRemoval.Expired) => GridChangeKind.Expired,
        (_, EntryRemoval.Evicted) => GridChangeKind.Evicted,
        _ => GridChangeKind.Deleted,
    };
}
