using Grid.Client.Commands;

namespace Grid.Client.Transactions;

/// <summary>Makes other writers wait while a transaction that keeps losing conflicts runs again. Not thread-safe, except for its channels.</summary>
/// <remarks>
/// A reservation (GRID.RESERVE) is a short-lived place in the lock queue of a key. The transaction's requests state an earlier time
/// (GRID.PRIORITY), so they pass it and the writers behind it. The commit still checks every version, so a lost reservation is harmless.
/// </remarks>
/// <param name="session">Sends the requests of a second client, because those of the first can be queued behind a waiting write.</param>
/// <param name="owner">Identifies the transaction to the shards.</param>
internal sealed class KeyReservation(Func<string, ClusterChannel> session, long owner)
{
    public const int MaxKeys = 1000;

    private const int MinDurationMs = 200;

    /// <summary>The shards allow no more.</summary>
    private const int MaxDurationMs = 2000;

    private readonly HashSet<EntryName> _entries = [];

    /// <summary>The time of the first reservation on the silos' clocks, or 0. Keeping it eventually makes this transaction the oldest.</summary>
    private long _startedMs;

    /// <summary>Reserves the keys of all attempts so far.</summary>
    /// <param name="entries">The keys that the last attempt read.</param>
    /// <param name="attemptTime">The duration of that attempt.</param>
    /// <param name="token">Cancels the wait.</param>
    public async Task RenewAsync(IEnumerable<EntryName> entries, TimeSpan attemptTime, CancellationToken token)
    {
        _entries.UnionWith(entries.Where(entry => !_entries.Contains(entry)).Take(MaxKeys - _entries.Count).ToArray());
        long durationMs = Math.Clamp(4 * (long)attemptTime.TotalMilliseconds, MinDurationMs, MaxDurationMs);
        long[] times = await Task.WhenAll(_entries.Select(entry => ReserveAsync(entry, durationMs))).WaitAsync(token).ConfigureAwait(false);
        if (_startedMs == 0)
            _startedMs = times.Where(static time => time != 0).DefaultIfEmpty().Min();
    }

    /// <summary>Lets the other writers continue, without waiting for the replies.</summary>
    public void Release()
    {
        foreach (EntryName entry in _entries)
            _ = ReserveAsync(entry, durationMs: 0);
    }

    /// <summary>Returns a channel that sends the commands of a keyspace object with the transaction's priority.</summary>
    public CommandChannel ChannelFor(ClusterChannel origin) => new PriorityChannel(origin, session(origin.Keyspace), _startedMs);

    /// <returns>The time of the reservation, or 0 if it failed. The attempt's own requests report the cause.</returns>
    private async Task<long> ReserveAsync(EntryName entry, long durationMs)
    {
        try
        {
            CommandBuilder command = CommandBuilder.Start("GRID.RESERVE"u8).Add(entry.Key).Add(owner).Add(_startedMs).Add(durationMs);
            return await session(entry.Keyspace).SendAsync(CommandEffect.Read, entry.Key, command, Replies.Integer, null, default, default)
                .ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is GridException or ObjectDisposedException)
        {
            return 0;
        }
    }

    private sealed class PriorityChannel(ClusterChannel origin, ClusterChannel session, long startedMs)
        : CommandChannel(origin.Keyspace, origin.Serializer)
    {
        public override DateTimeOffset UtcNow => origin.UtcNow;

        public override ValueTask<T> SendAsync<T>(
            CommandEffect effect,
            ReadOnlySpan<byte> key,
            CommandBuilder command,
            ReplyParser<T> parser,
            object? state,
            in CallOptions options,
            CancellationToken token)
        {
            if (startedMs != 0)
                command.NestIn("GRID.PRIORITY"u8, startedMs - 1);
            CallOptions resolved = options with { Timeout = TimeSpan.FromMilliseconds(origin.Calls.Settings(options).TimeoutMs) };
            return session.SendAsync(effect, key, command, parser, state, resolved, token);
        }
    }
}
