using System.Runtime.CompilerServices;
using Grid.Storage.Records;

namespace Grid.Storage;

/// <content>Registers the keyspace for the store's periodic work, which does not visit it otherwise.</content>
public sealed partial class Keyspace
{
    /// <summary>Whether the store has listed the keyspace for <see cref="Maintain"/>.</summary>
    internal bool NeedsMaintenance { get; private set; }

    /// <inheritdoc cref="KeyspaceContents.DataBytes"/>
    internal long DataBytes => _contents?.DataBytes ?? 0;

    /// <summary>The <see cref="DataBytes"/> at the last maintenance.</summary>
    internal long MaintainedDataBytes { get; set; }

    /// <summary>Only the <see cref="ExpirySchedule"/> sets this.</summary>
    internal ExpirySlot Expiry { get; set; }

    /// <returns>Whether there is more to do now.</returns>
    internal bool Maintain(int stepsMax)
    {
        bool more = false;
        if (_contents is { } contents && contents.Heap.NeedsCompaction(_freeSlotsDivisor))
        {
            contents.Compact(stepsMax);
            more = contents.Heap.NeedsCompaction(_freeSlotsDivisor);
        }

        ReportMemoryUsage();
        NeedsMaintenance = _contents?.Heap.IsSparse(_freeSlotsDivisor) is true;
        return more;
    }

    /// <summary>Call this after every change of the contents.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void ScheduleUpkeep(KeyspaceContents contents)
    {
        RequestMaintenance();
        if (contents.Heap.EarliestExpiry < Expiry.DueMs && contents.MayHaveExpiries)
            _store.Expiries.Update(this, contents.Heap.EarliestExpiry);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void RequestMaintenance()
    {
        if (NeedsMaintenance)
            return;
        NeedsMaintenance = true;
        _store.AddChanged(this);
    }
}
