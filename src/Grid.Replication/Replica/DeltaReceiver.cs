using System.Globalization;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Links;

namespace Grid.Replication.Replica;

/// <summary>
/// Runs a replica's delta syncs, and limits their attempts. The old copy stays intact during the comparison. The loading copy then takes
/// over its store and patches it, and becomes complete only after the result is verified.
/// </summary>
internal sealed class DeltaReceiver(ReplicaCopies copies, IReplicaOutput output)
{
    /// <summary>The number of interrupted delta syncs in a row after which the replica asks for a full sync.</summary>
    private const int MaxAttempts = 3;

    private int _attempts;

    /// <summary>The delta sync in progress, or null if there is none.</summary>
    public DeltaLoad? Load { get; private set; }

    /// <summary>Returns whether the next attach may ask for a delta sync.</summary>
    public bool IsPossible(ReplicaOptions options) =>
        options.Delta is { } delta
        && _attempts < MaxAttempts
        && copies.Current.State == CopyState.Complete
        && copies.Current.Changed == copies.Current.Applied
        && copies.Current.Store.DataBytes >= delta.MinDataBytes;

    public void ResetAttempts() => _attempts = 0;

    /// <summary>Starts a delta sync. Returns false if the replica must reattach for a full sync.</summary>
    public bool TryBegin(SyncAnnouncement announcement, long attach, ReplicaOptions options)
    {
        ShardCopy old = copies.Current;
        _attempts++;
        Load = new DeltaLoad(old, copies.Loading!, announcement, options);
        output.Report(ReplicaEvent.DeltaBegan, $"compares its data at {old.Applied} with the primary's at {announcement.BaseOffset}");

        // The store's versions must never decrease.
        if (announcement.History is not [.., var last] || old.Store.LastVersion > EntryVersion.Pack(last.Epoch, announcement.BaseOffset))
        {
            FallBackToFullSync(ReplicaEvent.DeltaDeclined, "the copy has later versions than the primary");
            return false;
        }

        output.BeginDelta(attach);
        return true;
    }

    /// <summary>Applies a part of the patch.</summary>
    /// <returns>A summary of the sync once the loading copy is patched and verified. Until then, null.</returns>
    public string? PatchSome()
    {
        DeltaLoad delta = Load!;
        if (!copies.IsLoadingInPlace)
        {
            // Readers and the journal must stop using the store before its first change.
            copies.Loading!.TakeStoreOf(copies.Current);
            copies.PutLoadingInPlace();
        }

        if (delta.PatchSome())
            return null;
        Load = null;
        delta.Dispose();
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{delta.Patch.Written:N0} entries written and {delta.Patch.Deleted:N0} deleted of {delta.Entries:N0} compared, "
            + $"{delta.WireBytes:N0} bytes on the wire");
    }

    /// <summary>Ends the delta sync, and makes the next attach ask for a full sync.</summary>
    public void FallBackToFullSync(ReplicaEvent kind, string reason)
    {
        _attempts = MaxAttempts;
        Drop(kind, reason);
    }

    /// <summary>Ends the delta sync. The old copy is unchanged, unless patching has begun, in which case an empty copy takes its place.</summary>
    public void Drop(ReplicaEvent kind, string reason)
    {
        if (Load is not { } delta)
            return;
        output.Report(kind, $"{reason} (after {delta.WireBytes} bytes, {delta.Entries} entries)");
        Load = null;
        delta.Dispose();
        copies.DropLoading()?.Dispose();
    }
}
