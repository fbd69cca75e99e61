using System.Text.Json;
using Grid.Replication.Consensus;

namespace Grid.Consensus;

/// <summary>Stores the Orleans membership table in one register, so that the rows and the version change atomically.</summary>
/// <remarks>
/// <para>Heartbeats need no consensus. Voters keep them outside the registers, and the table shows the newest ones that this silo
/// knows.</para>
/// <para>A silo that stops without a quorum, as the last silos do in a full shutdown, skips its status updates and appears to have crashed.
/// The updates could not succeed, and waiting would only delay the shutdown.</para>
/// <para>Thread-safe.</para>
/// </remarks>
internal sealed class RegisterMembershipTable(RegisterNode node) : IMembershipTable
{
    public const string Key = "membership";

    private volatile RegisterValue? _last;
    private volatile ParsedTable? _parsed;

    /// <summary>Parses the table in a register.</summary>
    public static MembershipRows Rows(RegisterValue? value) =>
        value?.Data is { } data ? JsonSerializer.Deserialize(data.Span, RegisterJson.Default.MembershipRows) ?? new MembershipRows() : new MembershipRows();

    public Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) => node.JoinAsync(cancellationToken);

    public async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken)
    {
        (MembershipRows rows, string tag) = await ReadAsync(cancellationToken).ConfigureAwait(false);
        return rows.ToTable(tag, node.HeartbeatTicks);
    }

    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken)
    {
        (MembershipRows rows, string tag) = await ReadAsync(cancellationToken).ConfigureAwait(false);
        string silo = key.ToParsableString();
        return (rows with { Rows = [.. rows.Rows.Where(row => row.Silo == silo)] }).ToTable(tag, node.HeartbeatTicks);
    }

    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        ChangeAsync(tableVersion, rows => rows.Any(row => row.Silo == entry.SiloAddress.ToParsableString()) ? null : [.. rows, MembershipRow.From(entry)], cancellationToken);

    /// <summary>Every row has the same ETag as the table version.</summary>
    public Task<bool> UpdateRowAsync(MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) =>
        etag != tableVersion.VersionEtag ? Task.FromResult(false) : ChangeAsync(tableVersion, rows => Replace(rows, MembershipRow.From(entry)), cancellationToken);

    /// <summary>
    /// Keeps heartbeat times increasing even if the clock is set back. Only the latest time counts, so the silo would otherwise appear
    /// unresponsive until the clock caught up.
    /// </summary>
    public Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        string silo = entry.SiloAddress.ToParsableString();
        long inRow = Parse(_last).Rows.FirstOrDefault(row => row.Silo == silo)?.Alive.Ticks ?? 0;
        return node.SendHeartbeatAsync(silo, Math.Max(entry.IAmAliveTime.Ticks, Math.Max(inRow, node.HeartbeatTicks.GetValueOrDefault(silo)) + 1), cancellationToken);
    }

    public async Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken)
    {
        MembershipTableData table = await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        HashSet<string> defunct = [.. table.Members
            .Select(static member => member.Item1)
            .Where(entry => entry.Status == SiloStatus.Dead && LastUpdate(entry) < beforeDate.UtcDateTime)
            .Select(static entry => entry.SiloAddress.ToParsableString())];
        if (defunct.Count > 0)
            await ChangeAsync(table.Version.Next(), rows => [.. rows.Where(row => !defunct.Contains(row.Silo))], cancellationToken).ConfigureAwait(false);
    }

    public async Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken)
    {
        MembershipTableData table = await ReadAllAsync(cancellationToken).ConfigureAwait(false);
        await ChangeAsync(table.Version.Next(), static _ => [], cancellationToken).ConfigureAwait(false);
    }

    Task<MembershipTableData> IMembershipTable.ReadAll() => ReadAllAsync(CancellationToken.None);

    Task<MembershipTableData> IMembershipTable.ReadRow(SiloAddress key) => ReadRowAsync(key, CancellationToken.None);

    Task IMembershipTable.InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion, CancellationToken.None);

    Task IMembershipTable.DeleteMembershipTableEntries(string clusterId) => DeleteMembershipTableEntriesAsync(clusterId, CancellationToken.None);

    Task IMembershipTable.CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => CleanupDefunctSiloEntriesAsync(beforeDate, CancellationToken.None);

    Task<bool> IMembershipTable.InsertRow(MembershipEntry entry, TableVersion tableVersion) => InsertRowAsync(entry, tableVersion, CancellationToken.None);

    Task<bool> IMembershipTable.UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) => UpdateRowAsync(entry, etag, tableVersion, CancellationToken.None);

    Task IMembershipTable.UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry, CancellationToken.None);

    /// <summary>
    /// Returns the time of a row's last change as Orleans computes it. For a dead silo, this is the last vote against it.
    /// </summary>
    private static DateTime LastUpdate(MembershipEntry entry) => (entry.SuspectTimes ?? []).Select(static vote => vote.Item2).Append(entry.StartTime).Append(entry.IAmAliveTime).Max();

    private static IReadOnlyList<MembershipRow>? Replace(IReadOnlyList<MembershipRow> rows, MembershipRow next) =>
        rows.Any(row => row.Silo == next.Silo) ? [.. rows.Select(row => row.Silo == next.Silo ? next : row)] : null;

    private async Task<(MembershipRows Rows, string Tag)> ReadAsync(CancellationToken cancellationToken)
    {
        RegisterValue? value = await ReadLastAsync(cancellationToken).ConfigureAwait(false);
        MembershipRows rows = Parse(value);
        if (value is not null)
            node.LastMembership = rows;
        node.Peers.Know(rows.Rows.Select(static row => row.Silo));
        return (rows, Tag(value));
    }

    private async Task<RegisterValue?> ReadLastAsync(CancellationToken cancellationToken)
    {
        try
        {
            return _last = await node.ReadAsync(Key, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException) when (node.IsLeaving)
        {
            return _last;
        }
    }

    /// <summary>Changes the rows if the table is still the one that <paramref name="next"/> was derived from.</summary>
    private async Task<bool> ChangeAsync(TableVersion next, Func<IReadOnlyList<MembershipRow>, IReadOnlyList<MembershipRow>?> change, CancellationToken cancellationToken)
    {
        RegisterValue? value = await ReadLastAsync(cancellationToken).ConfigureAwait(false);
        if (Tag(value) != next.VersionEtag || change(Rows(value).Rows) is not { } rows)
            return false;
        byte[] data = JsonSerializer.SerializeToUtf8Bytes(new MembershipRows { Version = next.Version, Rows = rows }, RegisterJson.Default.MembershipRows);
        try
        {
            return await node.TryWriteAsync(Key, value, data, cancellationToken).ConfigureAwait(false) is not null;
        }
        catch (TimeoutException) when (node.IsLeaving)
        {
            return true;
        }
    }

    /// <summary>Parses each version once, because Orleans polls the table and it rarely changes.</summary>
    private MembershipRows Parse(RegisterValue? value)
    {
        ReadOnlyMemory<byte> data = value?.Data ?? default;
        if (_parsed is not { } parsed || !parsed.Data.Span.SequenceEqual(data.Span))
            _parsed = parsed = new ParsedTable(data, Rows(value));
        return parsed.Rows;
    }

    private static string Tag(RegisterValue? value) => (value?.Write ?? Guid.Empty).ToString("N");

    private sealed record ParsedTable(ReadOnlyMemory<byte> Data, MembershipRows Rows);
}
