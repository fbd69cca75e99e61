using Grid.Replication.Consensus;

namespace Grid.Consensus;

/// <summary>Stores the Orleans membership table in one register.</summary>
/// <remarks>
/// <para>Heartbeats need no consensus. Voters keep them outside the registers, and the table shows the newest ones that this silo
/// knows.</para>
/// <para>A silo that stops without a quorum, as the last silos do in a full shutdown, skips its status updates and appears to have crashed.
/// The updates could not succeed, and waiting would only delay the shutdown.</para>
/// <para>Thread-safe.</para>
/// </remarks>
internal sealed class RegisterMembershipTable(RegisterNode node) : DocumentTable
{
    public const string Key = "membership";

    private volatile RegisterValue? _last;
    private volatile ParsedTable? _parsed;

    /// <summary>Parses the table in a register.</summary>
    public static MembershipRows Rows(RegisterValue? value) => MembershipRows.Parse(value?.Data ?? default);

    public override Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) =>
        node.JoinAsync(cancellationToken);

    /// <summary>
    /// Keeps heartbeat times increasing even if the clock is set back. Only the latest time counts, so the silo would otherwise appear
    /// unresponsive until the clock caught up.
    /// </summary>
    public override Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        string silo = entry.SiloAddress.ToParsableString();
        long inRow = Parse(_last).Rows.FirstOrDefault(row => row.Silo == silo)?.Alive.Ticks ?? 0;
        return node.SendHeartbeatAsync(silo, Math.Max(entry.IAmAliveTime.Ticks, Math.Max(inRow, node.HeartbeatTicks.GetValueOrDefault(silo)) + 1), cancellationToken);
    }

    protected override async Task<MembershipDocument> ReadAsync(CancellationToken cancellation)
    {
        RegisterValue? value = await ReadLastAsync(cancellation).ConfigureAwait(false);
        MembershipRows rows = Parse(value);
        if (value is not null)
            node.LastMembership = rows;
        node.Peers.Know(rows.Rows.Select(static row => row.Silo));
        return new MembershipDocument(rows, Tag(value), node.HeartbeatTicks);
    }

    protected override async Task<bool> ChangeAsync(TableVersion next, RowChange change, CancellationToken cancellation)
    {
        RegisterValue? value = await ReadLastAsync(cancellation).ConfigureAwait(false);
        if (Tag(value) != next.VersionEtag || change(Rows(value).Rows) is not { } rows)
            return false;
        byte[] data = new MembershipRows { Version = next.Version, Rows = rows }.ToBytes();
        try
        {
            return await node.TryWriteAsync(Key, value, data, cancellation).ConfigureAwait(false) is not null;
        }
        catch (TimeoutException) when (node.IsLeaving)
        {
            return true;
        }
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
