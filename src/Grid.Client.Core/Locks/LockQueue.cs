namespace Grid.Client.Locks;

/// <summary>One waiter's view of the queue in which processes wait for a lock: an auxiliary entry with space-separated tickets.</summary>
/// <remarks>
/// Not thread-safe. The queue determines only the order; mutual exclusion never depends on it. A waiter skips the tickets ahead of it
/// when they leave a free lock unclaimed, because their processes may have died. A live waiter that was skipped joins again.
/// </remarks>
internal sealed class LockQueue(LockTable table, string name)
{
    /// <summary>Further processes wait without a ticket until there is room.</summary>
    private const int MaxTickets = 256;

    private const int MaxUpdateAttempts = 16;

    /// <summary>Twice the longest poll interval, so that a waiter without a change feed has time to claim the lock.</summary>
    private static readonly TimeSpan GracePerTicket = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan MaxGrace = TimeSpan.FromSeconds(2);

    private readonly byte[] _key = LockNames.AuxiliaryKey(name, "queue");
    private readonly string _ticket = Guid.NewGuid().ToString("N");
    private string[] _tickets = [];
    private ulong _version;
    private bool _hasJoined;

    // The time for which the lock has been free while the same ticket was first.
    private string? _firstTicket;
    private TimeSpan _unclaimed;
    private long? _lastSeenFreeAt;

    /// <summary>The number of tickets ahead of this waiter.</summary>
    private int Position => Array.IndexOf(_tickets, _ticket) is >= 0 and int index ? index : _tickets.Length;

    public async Task RefreshAsync(CancellationToken token)
    {
        GridEntry<string> entry = await table.AuxiliaryEntries.GetEntryAsync(_key, cancellationToken: token).ConfigureAwait(false);
        (_tickets, _version) = (entry.Value?.Split(' ') ?? [], entry.Version);
    }

    /// <summary>Records an observation of the lock, and returns whether this waiter may claim it now.</summary>
    public bool IsTurn(bool isLockFree)
    {
        long now = table.Time.GetTimestamp();
        if (_tickets.FirstOrDefault() != _firstTicket)
            (_firstTicket, _unclaimed) = (_tickets.FirstOrDefault(), TimeSpan.Zero);
        else if (isLockFree && _lastSeenFreeAt is { } last)
            _unclaimed += table.Time.GetElapsedTime(last, now);
        _lastSeenFreeAt = isLockFree ? now : null;
        return isLockFree && (_unclaimed >= Position * GracePerTicket || _unclaimed >= MaxGrace);
    }

    /// <summary>Appends this waiter's ticket unless it is already queued.</summary>
    public Task JoinAsync(CancellationToken token)
    {
        _hasJoined = true;
        return UpdateAsync(() => _tickets.Contains(_ticket) || _tickets.Length >= MaxTickets ? _tickets : [.. _tickets, _ticket], token);
    }

    /// <summary>Removes this waiter's ticket. Does not throw, because other waiters skip a ticket that is left behind.</summary>
    /// <param name="wasTurn">Whether the waiter acquired the lock in its turn. If so, the tickets that it skipped are removed too.</param>
    public async Task LeaveAsync(bool wasTurn)
    {
        if (!_hasJoined)
            return;
        string[] removed = [_ticket, .. wasTurn ? _tickets[..Position] : []];
        try
        {
            // An interrupted join can have added the ticket without updating this view.
            if (!_tickets.Contains(_ticket))
                await RefreshAsync(CancellationToken.None).ConfigureAwait(false);
            await UpdateAsync(() => [.. _tickets.Except(removed)], CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception unreachable) when (unreachable is GridException or ObjectDisposedException)
        {
        }
    }

    /// <summary>Adds or removes tickets by compare-and-set. Under heavy contention it can return without having done so.</summary>
    private async Task UpdateAsync(Func<string[]> change, CancellationToken token)
    {
        for (int attempt = 0; attempt < MaxUpdateAttempts; attempt++)
        {
            string[] next = change();
            if (next.Length == _tickets.Length || await TryReplaceAsync(next, token).ConfigureAwait(false))
                return;
            await RefreshAsync(token).ConfigureAwait(false);
        }
    }

    private async Task<bool> TryReplaceAsync(string[] tickets, CancellationToken token)
    {
        IKeyspace<byte[], string> entries = table.AuxiliaryEntries;
        SetResult result = tickets.Length == 0
            ? new(await entries.DeleteIfVersionAsync(_key, _version, cancellationToken: token).ConfigureAwait(false), 0)
            : await entries.SetAsync(_key, string.Join(' ', tickets), LockTable.IfUnchanged(_version), cancellationToken: token)
                .ConfigureAwait(false);
        if (result.Applied)
            (_tickets, _version) = (tickets, result.Version);
        return result.Applied;
    }
}
