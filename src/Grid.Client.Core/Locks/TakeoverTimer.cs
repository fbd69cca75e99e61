using System.Globalization;
using Grid.Formats.Mutations;

namespace Grid.Client.Locks;

/// <summary>Measures in the grid how long a lock has gone without a renewal, for callers that do not stay for a whole lease.</summary>
/// <remarks>
/// <para>
/// A caller that finds a renewal overdue writes a timer entry that expires after the lease, and then a marker that names the lock's
/// version. A later caller that finds the marker but not the timer knows that this version has existed for a whole lease.
/// </para>
/// <para>
/// The timer is valid only if one primary both started and expired it, because the clocks of two silos can differ. The marker therefore
/// records the epoch of the timer, and a change of epoch restarts the measurement. Wall clocks only decide whether to start a timer: a
/// wrong wall clock can delay a takeover, but cannot cause one.
/// </para>
/// </remarks>
internal sealed class TakeoverTimer(LockTable table, string name)
{
    /// <summary>The holder's clock can run a tenth slow, and the primary's expiry clock a tenth fast.</summary>
    private const double LeaseFactor = 1.25;

    /// <summary>Whether a marker may exist, as far as this caller knows.</summary>
    private bool _isUsed;

    private byte[] MarkerKey => field ??= LockNames.AuxiliaryKey(name, "overdue");

    /// <summary>Returns whether the lease of a held lock has certainly ended. Starts the measurement if a renewal is overdue.</summary>
    public async Task<bool> HasElapsedAsync(GridEntry<string> held, CancellationToken token)
    {
        // A live holder renews after a third of its lease, so a healthy lock costs no requests here.
        TimeSpan lease = LockEntry.LeaseOf(held.Value!);
        if (LockEntry.AgeOf(held, table.Time) < lease / 2)
            return false;

        _isUsed = true;
        IKeyspace<byte[], string> entries = table.AuxiliaryEntries;
        byte[] timerKey = LockNames.AuxiliaryKey(name, string.Create(CultureInfo.InvariantCulture, $"timer {held.Version}"));
        GridEntry<string> marker = await entries.GetEntryAsync(MarkerKey, cancellationToken: token).ConfigureAwait(false);
        if (marker.Value == MarkerOf(held, marker.Version))
        {
            if (await entries.ExistsAsync(timerKey, cancellationToken: token).ConfigureAwait(false))
                return false;

            // Only a write reveals the current epoch.
            SetResult probe = await WriteMarkerAsync(marker.Value, marker.Version, token).ConfigureAwait(false);
            if (!probe.Applied || marker.Value == MarkerOf(held, probe.Version))
                return probe.Applied;
            marker = marker with { Version = probe.Version };
        }

        SetOptions expiry = SetOptions.ExpireAfter(lease * LeaseFactor);
        SetResult timer = await entries.SetAsync(timerKey, "", expiry, cancellationToken: token).ConfigureAwait(false);
        await WriteMarkerAsync(MarkerOf(held, timer.Version), marker.Version, token).ConfigureAwait(false);
        return false;
    }

    /// <summary>Deletes the marker after this caller has acquired the lock. Does not throw, because a stale marker is ignored.</summary>
    public async Task ClearAsync()
    {
        try
        {
            if (_isUsed)
                await table.AuxiliaryEntries.DeleteAsync(MarkerKey).ConfigureAwait(false);
        }
        catch (Exception unreachable) when (unreachable is GridException or ObjectDisposedException)
        {
        }
    }

    /// <summary>Returns <c>EPOCH VERSION HOLDER</c>, with the epoch of a version from the shard of the auxiliary keys.</summary>
    private static string MarkerOf(GridEntry<string> held, ulong auxiliaryVersion) =>
        string.Create(CultureInfo.InvariantCulture, $"{EntryVersion.Epoch(auxiliaryVersion)} {held.Version} {held.Value}");

    private ValueTask<SetResult> WriteMarkerAsync(string marker, ulong expectedVersion, CancellationToken token) =>
        table.AuxiliaryEntries.SetAsync(MarkerKey, marker, LockTable.IfUnchanged(expectedVersion), cancellationToken: token);
}
