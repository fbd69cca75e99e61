using System.Globalization;
using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Delta;
using Grid.Replication.Links;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <content>
/// Runs a delta sync. The old copy stays intact during the comparison. A new, loading copy then takes over its store and patches it, and
/// becomes complete only after the result is verified.
/// </content>
public sealed partial class ShardReplica
{
    /// <summary>The number of interrupted delta syncs in a row after which the replica asks for a full sync.</summary>
    private const int MaxDeltaAttempts = 3;

    private int _deltaAttempts;

    /// <summary>The delta sync in progress, or null if there is none.</summary>
    internal DeltaLoad? Delta { get; private set; }

    private bool AcceptsDelta =>
        _options.Delta is { } options
        && _deltaAttempts < MaxDeltaAttempts
        && Copy.State == CopyState.Complete
        && Copy.Changed == Copy.Applied
        && Copy.Store.DataBytes >= options.MinDataBytes;

    /// <summary>Runs one short step of the delta sync that <see cref="IReplicaOutput.BeginDelta"/> has started.</summary>
    /// <param name="attach">The attach number of the sync.</param>
    /// <param name="now">The current time.</param>
    /// <param name="request">A request, if one is due. The host sends it to the primary and reports <see cref="OnDeltaResponse"/>.</param>
    /// <returns>Whether another step can follow immediately. If not, and there is no request, the sync has ended.</returns>
    internal bool ContinueDelta(long attach, Instant now, out PooledBuffer? request)
    {
        request = null;
        if (!Owns() || attach != _attach || Delta is not { IsWaiting: false } delta)
            return false;
        try
        {
            if (delta.Phase == ComparisonPhase.Asking)
                request = delta.NextRequest(_attach, _epoch);
            else if (delta.Phase == ComparisonPhase.Working)
                delta.Compare();
            else
                PatchSome(delta, now);
        }
        catch (Exception failure) when (failure is DeltaException or MalformedException)
        {
            FallBackToFullSync(failure is DeltaException { IsMismatch: false } ? ReplicaEvent.DeltaDeclined : ReplicaEvent.DeltaFailed, failure.Message, now);
        }

        return request is null && Delta is not null;
    }

    /// <summary>Handles the response to a request of <see cref="ContinueDelta"/>. It is empty if the call failed or was refused.</summary>
    internal void OnDeltaResponse(long attach, ReadOnlySpan<byte> response, Instant now)
    {
        if (!Owns() || attach != _attach || Delta is not { IsWaiting: true } delta)
            return;
        if (response.IsEmpty)
        {
            DropLoad("the primary did not answer a request");
            DetachAndRetry(now);
            return;
        }

        try
        {
            delta.OnResponse(response);
        }
        catch (Exception failure) when (failure is MalformedException or PayloadException)
        {
            FallBackToFullSync(ReplicaEvent.DeltaFailed, failure.Message, now);
        }
    }

    private void PatchSome(DeltaLoad delta, Instant now)
    {
        ShardCopy loading = _loading!;
        if (loading != Copy)
        {
            // Readers and the journal must stop using the store before its first change.
            loading.TakeStoreOf(Copy);
            PutInPlace(loading, _loadingToken);
        }

        if (delta.PatchSome())
            return;
        Delta = null;
        delta.Dispose();
        FinishLoad(
            ReplicaEvent.DeltaEnded,
            string.Create(CultureInfo.InvariantCulture, $"{delta.Patch.Written:N0} entries written and {delta.Patch.Deleted:N0} deleted of {delta.Entries:N0} compared, {delta.WireBytes:N0} bytes on the wire"),
            now);
    }

    private void BeginDelta(SyncAnnouncement announcement, Instant now)
    {
        _deltaAttempts++;
        Delta = new DeltaLoad(Copy, _loading!, announcement, _options);
        _output.Report(ReplicaEvent.DeltaBegan, $"compares its data at {Copy.Applied} with the primary's at {announcement.BaseOffset}");

        // The store's versions must never decrease.
        if (announcement.History is not [.., var last] || Copy.Store.LastVersion > EntryVersion.Pack(last.Epoch, announcement.BaseOffset))
            FallBackToFullSync(ReplicaEvent.DeltaDeclined, "the copy has later versions than the primary", now);
        else
            _output.BeginDelta(_attach);
    }

    private void FallBackToFullSync(ReplicaEvent kind, string reason, Instant now)
    {
        _deltaAttempts = MaxDeltaAttempts;
        DropDelta(kind, reason);
        DetachAndRetry(now);
    }

    /// <summary>Ends the delta sync. The old copy is unchanged, unless patching has begun, in which case an empty copy takes its place.</summary>
    private void DropDelta(ReplicaEvent kind, string reason)
    {
        if (Delta is not { } delta)
            return;
        _output.Report(kind, $"{reason} (after {delta.WireBytes} bytes, {delta.Entries} entries)");
        Delta = null;
        delta.Dispose();
        ShardCopy loading = _loading!;
        _loading = null;
        if (loading == Copy)
            ReplaceWithEmpty(loading);
        else
            loading.Dispose();
    }
}
