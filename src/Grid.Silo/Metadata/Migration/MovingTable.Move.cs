using Grid.Silo.Membership.Peers;

namespace Grid.Silo.Metadata.Migration;

/// <content>
/// Migrates the table: copies it row by row, then marks the current table by compare-and-set on the version that was copied.
/// <para>Any number of silos may migrate concurrently, and each may crash at any point. A silo reads the next table before the current one,
/// so its write fails if the next table has changed since. A silo that reads the next table after its final version bump finds the current
/// table either as copied or marked. A stale copy therefore cannot overwrite the active table.</para>
/// </content>
internal sealed partial class MovingTable
{
    /// <summary>
    /// Marks the next store's table as awaiting migration. Otherwise, a silo configured with only that store would find it empty and
    /// bootstrap a cluster.
    /// </summary>
    /// <returns>An ID that identifies the next store, or an empty string if the migration is complete.</returns>
    /// <exception cref="OrleansConfigurationException">The next store has its own silos, or the current store is not the active
    /// one.</exception>
    public async Task<string> PrepareAsync(CancellationToken cancellation)
    {
        await next!.Table.InitializeMembershipTableAsync(tryInitTableVersion: true, cancellation).ConfigureAwait(false);
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            MembershipTableData to = await next.Table.ReadAllAsync(cancellation).ConfigureAwait(false);
            MembershipTableData from = await present.ReadAllAsync(cancellation).ConfigureAwait(false);
            TableMark? there = TableMark.Of(to), here = TableMark.Of(from);
            if (there is { HasMoved: false })
                return there.Id;
            if (here is not null)
                return here.HasMoved && here.Store == next.Name ? "" : throw new OrleansConfigurationException($"{here.Reason}.");
            if (there is null && TableMark.Silos(to).FirstOrDefault(static row => row.Status != SiloStatus.Dead) is { } foreign)
                throw new OrleansConfigurationException($"{next.Name} (Clustering:Next) already has a cluster with this name, including silo {foreign.SiloAddress.Endpoint}. If that cluster is permanently gone, empty the store; otherwise, specify another store.");
            await new TableMark(next.Present, HasMoved: false, Guid.NewGuid().ToString("N")).PutAsync(next.Table, to, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Migrates the table and completes when the next table is active.</summary>
    public async Task MoveAsync(CancellationToken cancellation)
    {
        int touchedFor = -1;
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            MembershipTableData to = await next!.Table.ReadAllAsync(cancellation).ConfigureAwait(false);
            MembershipTableData from = await present.ReadAllAsync(cancellation).ConfigureAwait(false);
            int version = from.Version.Version;
            if (TableMark.Of(from) is not null)
                break;

            // Raise the version first, because silos ignore a table older than the one they know. Copy the rows last, so that their
            // heartbeats are recent.
            if (to.Version.Version <= version)
                await TableMark.TouchAsync(next.Table, to, version + 1, cancellation).ConfigureAwait(false);
            else if (Difference(from, to) is { } row)
                await WriteAsync(next.Table, to, row, cancellation).ConfigureAwait(false);
            else if (touchedFor != version)
                touchedFor = await TableMark.TouchAsync(next.Table, to, to.Version.Version + 1, cancellation).ConfigureAwait(false) ? version : -1;
            else
                await new TableMark(next.Name, HasMoved: true, Guid.NewGuid().ToString("N")).PutAsync(present, from, cancellation).ConfigureAwait(false);
        }

        await ReadAllAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Returns whether the next table is active.</summary>
    public async Task<bool> HasMovedAsync(CancellationToken cancellation)
    {
        await ReadAllAsync(cancellation).ConfigureAwait(false);
        return _hasMoved;
    }

    /// <summary>
    /// Allows silos that are configured with only the next store to start. Call this after every record has been migrated.
    /// </summary>
    /// <returns>False if they were already allowed to start.</returns>
    public Task<bool> FinishAsync(CancellationToken cancellation) => TableMark.EndAsync(next!.Table, cancellation);

    /// <summary>Returns a row that must be written to the next table, or null if the tables match.</summary>
    private static MembershipEntry? Difference(MembershipTableData from, MembershipTableData to)
    {
        if (TableMark.Silos(from).FirstOrDefault(row => !IsSame(row, to.TryGet(row.SiloAddress)?.Item1)) is { } missing)
            return missing;
        if (TableMark.Silos(to).FirstOrDefault(row => row.Status != SiloStatus.Dead && from.TryGet(row.SiloAddress) is null) is not { } left)
            return null;
        MembershipEntry dead = HeartbeatTimes.Copy(left);
        dead.Status = SiloStatus.Dead;
        return dead;
    }

    /// <summary>Ignores heartbeats, which are unversioned and resent every few seconds, and votes against dead silos.</summary>
    private static bool IsSame(MembershipEntry row, MembershipEntry? copy) =>
        copy is not null && copy.Status == row.Status && (row.Status == SiloStatus.Dead || Voters(row).SetEquals(Voters(copy)));

    private static HashSet<SiloAddress> Voters(MembershipEntry row) => [.. (row.SuspectTimes ?? []).Select(static vote => vote.Item1)];

    private static Task<bool> WriteAsync(IMembershipTable table, MembershipTableData read, MembershipEntry row, CancellationToken cancellation) => read.TryGet(row.SiloAddress) is { } there
        ? table.UpdateRowAsync(row, there.Item2, read.Version.Next(), cancellation)
        : table.InsertRowAsync(row, read.Version.Next(), cancellation);
}
