using Grid.Formats.Links;
using Grid.Replication.Copies;
using Grid.Replication.Log;

namespace Grid.Replication.Replica;

/// <summary>A replica's side of the read leases of one link. It tracks the pending keys only from the first lease on.</summary>
internal sealed class ReadLeaseHolder
{
    private ShardCopy? _copy;
    private ReadLease? _latest;
    private byte[]? _report;

    /// <summary>Whether the acknowledgements ask for a lease.</summary>
    public bool IsWanted { get; private set; }

    /// <summary>Prepares the acknowledgement of a heartbeat.</summary>
    /// <param name="isWanted">Whether the primary offers leases, and this silo has a use for one.</param>
    public void OnHeartbeat(bool isWanted)
    {
        IsWanted = isWanted;
        if (isWanted)
            _report = _latest?.Report.Take(_copy!.Store);
        else
            End();
    }

    /// <summary>Returns the report for the next acknowledgement, or null.</summary>
    public byte[]? TakeReport()
    {
        byte[]? report = _report;
        _report = null;
        return report;
    }

    /// <summary>Starts or renews the lease, unless it was revoked in transit. All applied mutations of the copy must be committed.</summary>
    public void Accept(ShardCopy copy, in ReadLeaseGrant grant)
    {
        if (!IsWanted || grant.FromMs <= copy.ReadLeaseRevokedAtMs)
            return;
        _copy = copy;
        _latest = new ReadLease(grant, _latest?.Pending ?? new PendingKeys(copy), _latest?.Report ?? new ReadReport());
        copy.Store.WriteLocks = _latest.Pending.Locks;
        copy.ReadLease = _latest;
    }

    /// <inheritdoc cref="PendingKeys.Add(in LogSlice)"/>
    public void OnAppended(in LogSlice slice) => _latest?.Pending.Add(slice);

    /// <summary>Ends the lease, because the pending keys will no longer be tracked.</summary>
    public void End()
    {
        if (_latest is not null && _copy!.ReadLease == _latest)
            _copy.ReadLease = null;
        _copy = null;
        _latest = null;
    }
}
