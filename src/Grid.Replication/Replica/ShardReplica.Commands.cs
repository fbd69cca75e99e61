using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Links;
using Grid.Formats.Mutations;
using Grid.Formats.Vcs;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Time;

namespace Grid.Replication.Replica;

/// <content>Handles the command stream.</content>
public sealed partial class ShardReplica
{
    private CommandUnpacker? _unpacker;
    private long _appliedAtMs;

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
            CountCorrupt(payload.Message, now);
        Reattach(
            payload.Fault switch
            {
                PayloadFault.Incompatible => ReplicaEvent.CommandsIncompatible,
                PayloadFault.Corrupt => ReplicaEvent.CommandsCorrupt,
                PayloadFault.Truncated => ReplicaEvent.CommandsTruncated,
                PayloadFault.LimitExceeded => ReplicaEvent.CommandsOverLimit,
                _ => throw new ArgumentOutOfRangeException(nameof(payload), payload.Fault, "Unknown payload fault."),
            },
            payload.Message,
            now);
    }

    /// <summary>Checks an item before decoding it. Stale and duplicate items are dropped, and a gap closes the link.</summary>
    private bool Accepts(in LinkItem item, Instant now)
    {
        if (item.Attach != _attach || item.Epoch < Copy.EpochSeen)
            return false;
        if (item.Sequence < _nextSequence)
            return false;
        if (item.Sequence > _nextSequence)
        {
            Reattach(ReplicaEvent.Gap, $"items {_nextSequence} to {item.Sequence - 1} of the command stream are missing", now);
            return false;
        }

        if (_epoch != 0 && item.Epoch != _epoch)
            throw new MalformedException($"Received epoch {item.Epoch} on a link of epoch {_epoch}.");
        _nextSequence++;
        _epoch = item.Epoch;
        _receivedAtMs = now.MonotonicMs;
        Copy.Observe(item.Epoch, 0);
        return true;
    }

    private void TakeAndPersist(in LinkItem item, ReadOnlySpan<byte> body, Instant now)
    {
        Take(item, body, now);
        if (item.ShouldPersist && Phase is (ReplicaPhase.Following or ReplicaPhase.Loading))
            PersistNow();
    }

    private void Take(in LinkItem item, ReadOnlySpan<byte> body, Instant now)
    {
        switch (item.Kind)
        {
            case LinkItemKind.Continue when Phase == ReplicaPhase.Attaching:
                TakeContinue(item, now);
                break;
            case LinkItemKind.FullSync when Phase is ReplicaPhase.Attaching or ReplicaPhase.Loading:
                SyncAnnouncement announcement = ReadAnnouncement(item, body);
                Agree(announcement.CommandTraits);
                BeginLoad(announcement, now);
                break;
            case LinkItemKind.FullSync when Phase == ReplicaPhase.Following && item.A == _loadedSnapshot:
                // The snapshot stream was ahead, so the snapshot is already loaded.
                Agree(ReadAnnouncement(item, body).CommandTraits);
                Advance(item.Committed, now);
                break;
            case LinkItemKind.Mutations when Phase is ReplicaPhase.Following or ReplicaPhase.Loading:
                TakeMutations(item, body, now);
                break;
            case LinkItemKind.PackedMutations when Phase is ReplicaPhase.Following or ReplicaPhase.Loading && _unpacker is not null:
                TakeMutations(item, _unpacker.Unpack(body), now);
                break;
            case LinkItemKind.Heartbeat:
                TakeHeartbeat(item, now);
                break;
            case var kind when !Enum.IsDefined(kind):
                throw new LinkFormatException(PayloadFault.Incompatible, $"Item kind {(int)kind} is unknown to this version. Upgrade the older side.");
            default:
                throw new MalformedException($"Unexpected item {item.Kind} in replica phase {Phase}.");
        }
    }

    private static SyncAnnouncement ReadAnnouncement(in LinkItem item, ReadOnlySpan<byte> body)
    {
        try
        {
            return SyncAnnouncement.Read(item, body);
        }
        catch (MalformedException malformed)
        {
            throw new LinkFormatException(PayloadFault.Corrupt, malformed.Message);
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
        Agree((LinkTraits)item.C);
        _output.Report(ReplicaEvent.PartialResync, $"resumes after {common} in epoch {_epoch}");
        Advance(item.Committed, now);
    }

    /// <summary>
    /// Handles a heartbeat. A primary that holds its lease echoes the send time of the replica's last acknowledgement in <c>B</c>. Once all
    /// committed mutations are applied, the copy is current as of that time.
    /// </summary>
    private void TakeHeartbeat(in LinkItem item, Instant now)
    {
        LinkTraits traits = (_traits & ~LinkTraits.OffersPacking) | ((LinkTraits)item.C & LinkTraits.OffersPacking);
        if (traits != _traits)
        {
            // The primary's settings changed, and its view of this replica's capabilities may be outdated.
            _traits = traits;
            _isRenegotiating = true;
        }

        Advance(item.Committed, now);
        bool knows = Phase == ReplicaPhase.Following && MayServe && Copy.Applied >= item.Committed;
        if (knows && item.B > Copy.FreshAtMs)
            Copy.FreshAtMs = item.B;
    }

    /// <summary>Applies the link's traits, which its first item announces.</summary>
    private void Agree(LinkTraits traits)
    {
        _traits = traits;
        if (traits.HasFlag(LinkTraits.PackedCommands))
        {
            _unpacker ??= new CommandUnpacker(
                _options.ItemBytesMax + Mutation.LengthMax(_options.KeyBytesMax, _options.ValueBytesMax),
                traits.HasFlag(LinkTraits.ZstdCommands) ? VcsCodec.Zstd : VcsCodec.Lz4);
        }
    }

    private void DropUnpacker()
    {
        _unpacker?.Dispose();
        _unpacker = null;
    }

    /// <summary>Appends mutations to the log. During a load, they go to the loading copy's log.</summary>
    private void TakeMutations(in LinkItem item, ReadOnlySpan<byte> mutations, Instant now)
    {
        LogSlice slice = new() { Epoch = item.A, FirstOffset = item.B, Count = (int)item.C, Bytes = mutations };
        ShardCopy target = _loading ?? Copy;
        if (slice.FirstOffset != target.Log.EndOffset + 1)
            throw new MalformedException($"Mutations from {slice.FirstOffset} on do not follow {target.Log.EndOffset}.");
        if (slice.Epoch < target.History.LastEpoch || slice.Epoch > _epoch)
            throw new MalformedException($"Mutations of epoch {slice.Epoch} cannot follow epoch {target.History.LastEpoch} on a link of epoch {_epoch}.");
        target.Log.PrefetchEnd(mutations.Length);
        CheckIntact(slice);
        if (_loading is not null && _loading.Log.Bytes + slice.Bytes.Length > _keptBytesMax)
        {
            FailLoad(ReplicaEvent.LoadOverrun, $"the primary sent more mutations than fit in the load buffer of {_keptBytesMax} bytes", now);
            return;
        }

        target.Append(slice);
        Advance(item.Committed, now, _options.MinAppliedTogether);
    }

    /// <summary>Verifies that the mutations can be parsed before they enter the log.</summary>
    /// <exception cref="LinkFormatException">The mutations are malformed or do not match the item's header.</exception>
    private static void CheckIntact(in LogSlice slice)
    {
        ReadOnlySpan<byte> rest = slice.Bytes;
        for (int i = 0; i < slice.Count; i++)
        {
            if (rest.IsEmpty)
                throw new LinkFormatException(PayloadFault.Truncated, $"An item of {slice.Count} mutations ends after {i} of them.");
            rest = rest[LengthOfFirst(rest)..];
        }

        if (!rest.IsEmpty || slice.Count == 0)
            throw new LinkFormatException(PayloadFault.Corrupt, $"{rest.Length} bytes remain after {slice.Count} mutations.");
    }

    private static int LengthOfFirst(ReadOnlySpan<byte> mutations)
    {
        try
        {
            return Mutation.LengthOf(mutations);
        }
        catch (MalformedException malformed)
        {
            throw new LinkFormatException(PayloadFault.Corrupt, malformed.Message);
        }
    }

    /// <summary>Acknowledges the log. Applies committed mutations if there are <paramref name="minApplied"/> or a tick has passed.</summary>
    private void Advance(long committed, Instant now, int minApplied = 1)
    {
        _committed = Math.Max(_committed, committed);
        if (Phase == ReplicaPhase.Following)
        {
            Copy.CommittedSeen = Math.Max(Copy.CommittedSeen, committed);
            if (committed - Copy.Applied >= minApplied || now.MonotonicMs - _appliedAtMs >= Ticks.EveryMs)
            {
                Copy.ApplyUpTo(committed);
                _appliedAtMs = now.MonotonicMs;
            }

            Copy.Log.DropBefore(Copy.Applied + 1, _options.BacklogBudget.AllowanceOf(Copy.Log, _options.BacklogBytesMax));
            Acknowledge(Copy.Log.EndOffset, now);
        }
        else
        {
            Acknowledge(-1, now);
        }
    }
}
