using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Links;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <content>Handles the command stream.</content>
public sealed partial class ShardReplica
{
    /// <summary>Handles an item from the command stream.</summary>
    public void OnCommand(ReadOnlySpan<byte> bytes, Instant now)
    {
        if (!Owns() || Phase == ReplicaPhase.Detached)
            return;
        LinkItem item = default;
        try
        {
            item = LinkItem.Read(bytes, out ReadOnlySpan<byte> body);
            if (item.Kind is LinkItemKind.SnapshotChunk or LinkItemKind.SnapshotEnd)
                LoadAtOnce(item, body, bytes, now);
            else if (Accepts(item, now))
                TakeAndPersist(item, body, now);
        }
        catch (MalformedException malformed)
        {
            Reattach(item == default ? ReplicaEvent.CommandDamaged : ReplicaEvent.Gap, malformed.Message, now);
        }
        catch (PayloadException payload)
        {
            FailCommands(payload, now);
        }
    }

    /// <summary>Handles an item whose checksum is valid but whose payload is unusable.</summary>
    private void FailCommands(PayloadException payload, Instant now)
    {
        if (payload.Fault != PayloadFault.Truncated)
            _fault.CountCorrupt(payload.Message, now);
        Reattach(LinkPayloads.CommandEventOf(payload.Fault), payload.Message, now);
    }

    /// <summary>Checks an item before decoding it. Stale and duplicate items are dropped, and a gap closes the link.</summary>
    private bool Accepts(in LinkItem item, Instant now)
    {
        if (item.Attach != _link.Attach || item.Epoch < Copy.EpochSeen)
            return false;
        if (item.Sequence < _link.NextSequence)
            return false;
        if (item.Sequence > _link.NextSequence)
        {
            Reattach(ReplicaEvent.Gap, $"items {_link.NextSequence} to {item.Sequence - 1} of the command stream are missing", now);
            return false;
        }

        if (_link.Epoch != 0 && item.Epoch != _link.Epoch)
            throw new MalformedException($"Received epoch {item.Epoch} on a link of epoch {_link.Epoch}.");
        _link.NextSequence++;
        _link.Epoch = item.Epoch;
        _link.ReceivedAtMs = now.MonotonicMs;
        Copy.Observe(item.Epoch, 0);
        return true;
    }

    private void TakeAndPersist(in LinkItem item, ReadOnlySpan<byte> body, Instant now)
    {
        Take(item, body, now);
        if (item.ShouldPersist && Phase is (ReplicaPhase.Following or ReplicaPhase.Loading))
            _link.PersistNow();
    }

    private void Take(in LinkItem item, ReadOnlySpan<byte> body, Instant now)
    {
        switch (item.Kind)
        {
            case LinkItemKind.Continue when Phase == ReplicaPhase.Attaching:
                TakeContinue(item, now);
                break;
            case LinkItemKind.FullSync when Phase is ReplicaPhase.Attaching or ReplicaPhase.Loading:
                SyncAnnouncement announcement = LinkPayloads.ReadAnnouncement(item, body);
                _link.Agree(announcement.CommandTraits, _options);
                BeginLoad(announcement, now);
                break;
            case LinkItemKind.FullSync when Phase == ReplicaPhase.Following && item.A == _link.LoadedSnapshot:
                // The snapshot stream was ahead, so the snapshot is already loaded.
                _link.Agree(LinkPayloads.ReadAnnouncement(item, body).CommandTraits, _options);
                Advance(item.Committed, now);
                break;
            case LinkItemKind.Mutations when Phase is ReplicaPhase.Following or ReplicaPhase.Loading:
                TakeMutations(item, body, now);
                break;
            case LinkItemKind.PackedMutations when Phase is ReplicaPhase.Following or ReplicaPhase.Loading && _link.Unpacker is not null:
                TakeMutations(item, _link.Unpacker.Unpack(body), now);
                break;
            case LinkItemKind.Heartbeat:
                TakeHeartbeat(item, body, now);
                break;
            case var kind when !Enum.IsDefined(kind):
                throw new LinkFormatException(PayloadFault.Incompatible, $"Item kind {(int)kind} is unknown to this version. Upgrade the older side.");
            default:
                throw new MalformedException($"Unexpected item {item.Kind} in replica phase {Phase}.");
        }
    }

    private void TakeContinue(in LinkItem item, Instant now)
    {
        long common = item.A;
        if (common > Copy.Log.EndOffset || common < Copy.Changed)
            throw new MalformedException($"Cannot resume after {common}: the log ends at {Copy.Log.EndOffset} and {Copy.Applied} is applied.");
        if (common < Copy.Log.EndOffset)
            _output.Report(ReplicaEvent.TailCut, $"mutations {common + 1} to {Copy.Log.EndOffset} were never committed");
        Copy.CutTail(common);
        BeginToFollow(now);
        _link.Agree((LinkTraits)item.C, _options);
        _output.Report(ReplicaEvent.PartialResync, $"resumes after {common} in epoch {_link.Epoch}");
        Advance(item.Committed, now);
    }

    /// <summary>
    /// Handles a heartbeat. A primary that holds its lease echoes the send time of the replica's last acknowledgement in <c>B</c>. Once all
    /// committed mutations are applied, the copy is current as of that time. The body can be a read lease.
    /// </summary>
    private void TakeHeartbeat(in LinkItem item, ReadOnlySpan<byte> body, Instant now)
    {
        var offered = (LinkTraits)item.C;
        bool mayRead = Phase == ReplicaPhase.Following && _options.ReadLeases && offered.HasFlag(LinkTraits.OffersReadLeases);
        _link.NoteOffer(offered);
        _link.ReadLease.OnHeartbeat(isWanted: mayRead && _output.AreReadsWanted(now));
        Advance(item.Committed, now);
        bool knows = Phase == ReplicaPhase.Following && MayServe && Copy.Applied >= item.Committed;
        if (knows && item.B > Copy.FreshAtMs)
            Copy.FreshAtMs = item.B;
        if (knows && !body.IsEmpty)
            _link.ReadLease.Accept(Copy, ReadLeaseGrant.Read(body));
    }

    /// <summary>Appends mutations to the log. During a load, they go to the loading copy's log.</summary>
    private void TakeMutations(in LinkItem item, ReadOnlySpan<byte> mutations, Instant now)
    {
        LogSlice slice = new() { Epoch = item.A, FirstOffset = item.B, Count = (int)item.C, Bytes = mutations };
        ShardCopy target = _copies.Receiving;
        if (slice.FirstOffset != target.Log.EndOffset + 1)
            throw new MalformedException($"Mutations from {slice.FirstOffset} on do not follow {target.Log.EndOffset}.");
        if (slice.Epoch < target.History.LastEpoch || slice.Epoch > _link.Epoch)
            throw new MalformedException($"Mutations of epoch {slice.Epoch} cannot follow epoch {target.History.LastEpoch} on a link of epoch {_link.Epoch}.");
        target.Log.PrefetchEnd(mutations.Length);
        LinkPayloads.CheckIntact(slice);
        if (_copies.Loading is not null && _copies.Loading.Log.Bytes + slice.Bytes.Length > _link.KeptBytesMax)
        {
            FailLoad(ReplicaEvent.LoadOverrun, $"the primary sent more mutations than fit in the load buffer of {_link.KeptBytesMax} bytes", now);
            return;
        }

        target.Append(slice);
        _link.ReadLease.OnAppended(slice);
        Advance(item.Committed, now, _options.MinAppliedTogether);
    }

    /// <summary>Acknowledges the log. Applies committed mutations if there are <paramref name="minApplied"/> or a tick has passed.</summary>
    private void Advance(long committed, Instant now, int minApplied = 1)
    {
        _link.Committed = Math.Max(_link.Committed, committed);
        if (Phase == ReplicaPhase.Following)
        {
            Copy.CommittedSeen = Math.Max(Copy.CommittedSeen, committed);
            if (committed - Copy.Applied >= minApplied || now.MonotonicMs - _appliedAtMs >= Ticks.EveryMs)
            {
                Copy.ApplyUpTo(committed);
                _appliedAtMs = now.MonotonicMs;
            }

            Copy.Log.DropBefore(Copy.Applied + 1, _options.BacklogBudget.AllowanceOf(Copy.Log, _options.BacklogBytesMax));
            _link.Acknowledge(Copy.Log.EndOffset, now);
        }
        else
        {
            _link.Acknowledge(-1, now);
        }
    }
}
