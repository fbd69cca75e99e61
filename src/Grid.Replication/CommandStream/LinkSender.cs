using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Replication.Links;
using Grid.Replication.Log;
using Grid.Replication.Primary;
using Grid.Replication.Time;

namespace Grid.Replication.CommandStream;

/// <summary>Sends mutations, heartbeats and control items on the command streams.</summary>
internal sealed class LinkSender(PrimaryTerm term, LinkTable links, WaitingReplies replies)
{
    private const int MaxResolutionMs = 50;

    /// <summary>After this time, the next write sends a loading replica's mutations, however few they are.</summary>
    private const int MaxBatchMs = Ticks.MaxSilenceMs;

    /// <summary>Limits the heartbeat interval during a load, because the replica's silo may have a shorter timeout than this one.</summary>
    private const int MaxHeartbeatFactor = 3;

    /// <summary>Sends the unsent mutations on all links.</summary>
    public void Flush(Instant now)
    {
        if (term.IsOver)
            return;
        foreach (PrimaryLink link in links)
            SendMutations(link, now);
        term.Caches.Flush(now);
    }

    public void SendMutations(PrimaryLink link, Instant now)
    {
        if (!link.Streams || IsBatching(link, now))
            return;
        while (link.NextOffset <= term.LogEnd && HasCapacityFor(link, 0) && term.Copy.Log.TryLoad(link.NextOffset))
        {
            LogSlice slice = term.Copy.Log.Read(link.NextOffset, term.Options.ItemBytesMax);
            if (!HasCapacityFor(link, slice.Bytes.Length) || (link.Phase == LinkPhase.Syncing && !IsKept(link, slice)))
                break;
            link.NextOffset += slice.Count;
            if (link.Packer is { } packer && slice.Bytes.Length >= link.Compression.PackFromBytes)
                SendPacked(link, packer, slice, now);
            else
                SendPlain(link, slice, now);
            if (link.Phase == LinkPhase.Syncing)
                link.Batch = (link.Batch.AppendedBytes + slice.Bytes.Length, now.MonotonicMs);
        }
    }

    public void SendHeartbeats(Instant now)
    {
        foreach (PrimaryLink link in links)
        {
            if (!HasCapacityFor(link, 0))
                continue;

            // Only a heartbeat proves the copy's freshness, so a link that streams gets one even if it is never silent.
            long lastMs = link.Streams ? link.HeartbeatAtMs : link.SentAtMs;
            bool isDue = now.MonotonicMs - lastMs >= HeartbeatMs(link) - term.Options.EarlyMs;
            if (isDue || LacksCommit(link) || IsToBeAskedToPersist(link))
                SendHeartbeat(link, now);
        }
    }

    /// <summary>Sends the committed offset on the links whose writes have paused. The others get it with their next item.</summary>
    public void SendLastCommit(Instant now)
    {
        foreach (PrimaryLink link in links)
        {
            if (LacksCommit(link) && now.MonotonicMs - link.SentAtMs >= Ticks.EveryMs / 2 && HasCapacityFor(link, 0))
                SendHeartbeat(link, now);
        }
    }

    public void Send(PrimaryLink link, LinkItemKind kind, long a, long b, long c, ReadOnlySpan<byte> body, Instant now)
    {
        PooledBuffer item = PooledBuffer.RentRecyclable(LinkItem.HeadLength + body.Length);
        new LinkItem(kind, link.Attach, link.Sequence++, term.Epoch, term.Committed, a, b, c) { ShouldPersist = AsksToPersist(link) }.Write(item);
        item.Write(body);
        LinkItem.Seal(item);
        Send(link, item, now);
    }

    public void Send(PrimaryLink link, PooledBuffer item, Instant now)
    {
        link.Unsent.Add(item.Length);
        link.SentAtMs = now.MonotonicMs;
        link.CommittedSent = term.Committed;
        term.Output.Send(link.Silo, link.Attach, item);
    }

    /// <summary>No commit waits for a loading replica, and each item costs it a delivery of its stream, so it gets large items.</summary>
    private bool IsBatching(PrimaryLink link, Instant now) =>
        link.Phase == LinkPhase.Syncing
        && term.Copy.Log.AppendedBytes - link.Batch.AppendedBytes < term.Options.LoadingItemBytes
        && now.MonotonicMs - link.Batch.AtMs < MaxBatchMs;

    /// <summary>Until a replica has loaded its snapshot, heartbeats only prevent its timeout.</summary>
    private int HeartbeatMs(PrimaryLink link)
    {
        int onlineMs = term.Options.HeartbeatMs;
        if (link.Phase == LinkPhase.Online)
            return onlineMs;
        int syncingMs = Math.Clamp(term.Options.ReplicaTimeoutMs / 4, onlineMs, MaxHeartbeatFactor * onlineMs);
        return Math.Max(syncingMs, link.MaxWaitMs(term.Options) / 4);
    }

    private bool LacksCommit(PrimaryLink link) => link is { Phase: LinkPhase.Online, Streams: true } && link.CommittedSent < term.Committed;

    private void SendHeartbeat(PrimaryLink link, Instant now)
    {
        long leasedAtMs = term.HoldsLease(now) && !MayLackCommits(now) ? link.AskedAtMs : 0;
        link.HeartbeatAtMs = now.MonotonicMs;
        LinkTraits offered = PrimaryLink.Offered(term.Options) | (term.Options.ReadLeases ? LinkTraits.OffersReadLeases : LinkTraits.None);
        ReadOnlySpan<byte> body = term.ReadLeases.Grant(link, now) is { } grant ? grant.Write(stackalloc byte[ReadLeaseGrant.Length]) : [];
        Send(link, LinkItemKind.Heartbeat, term.LogEnd, leasedAtMs, (long)offered, body, now);
    }

    /// <summary>Returns whether a transaction may have committed a while ago without being applied here, so that replicas are stale.</summary>
    private bool MayLackCommits(Instant now) => term.Locks.HasLocksFromBefore(now.MonotonicMs - MaxResolutionMs);

    /// <summary>Returns whether the link can now take an item with this many mutation bytes.</summary>
    private bool HasCapacityFor(PrimaryLink link, int bytes) =>
        link.Handoff.MaySend && link.Unsent.HasCapacityFor(LinkItem.HeadLength + bytes, term.Options);

    /// <summary>
    /// Reserves space in a loading replica's mutation buffer. When the buffer is full, mutations wait in the log under the link's budget.
    /// If they waited on the stream, a full replica would be indistinguishable from a hung one.
    /// </summary>
    private bool IsKept(PrimaryLink link, in LogSlice slice)
    {
        if (slice.Bytes.Length > link.KeptBytesLeft)
        {
            if (!link.IsKeptFull)
                term.Output.Report(
                    PrimaryEvent.KeptFull,
                    link.Silo,
                    $"its load buffer of {link.Request.KeptBytesMax} bytes is full; mutations from {slice.FirstOffset} on wait until it has loaded");
            link.IsKeptFull = true;
            return false;
        }

        link.KeptBytesLeft -= slice.Bytes.Length;
        return true;
    }

    private void SendPlain(PrimaryLink link, in LogSlice slice, Instant now)
    {
        link.Compression.Count(slice.Bytes.Length, slice.Bytes.Length);
        Send(link, LinkItemKind.Mutations, slice.Epoch, slice.FirstOffset, slice.Count, slice.Bytes, now);
    }

    private void SendPacked(PrimaryLink link, CommandPacker packer, in LogSlice slice, Instant now)
    {
        PooledBuffer item = PooledBuffer.RentRecyclable(LinkItem.HeadLength + slice.Bytes.Length + CommandPacker.SlackBytes);
        new LinkItem(LinkItemKind.PackedMutations, link.Attach, link.Sequence++, term.Epoch, term.Committed, slice.Epoch, slice.FirstOffset, slice.Count)
        {
            ShouldPersist = AsksToPersist(link),
        }.Write(item);
        packer.Pack(slice.Bytes, item);
        link.Compression.Count(slice.Bytes.Length, item.Length - LinkItem.HeadLength);
        LinkItem.Seal(item);
        Send(link, item, now);
    }

    /// <summary>
    /// Returns whether the next item must request a flush, because a reply waits for an offset that the replica will then have and has not
    /// been asked to persist. Records the request.
    /// </summary>
    private bool AsksToPersist(PrimaryLink link)
    {
        long sent = link.NextOffset - 1;
        if (Math.Min(replies.PersistUpTo, sent) <= link.PersistAsked)
            return false;
        link.PersistAsked = sent;
        return true;
    }

    /// <summary>Returns whether a flush request is due, so that a heartbeat must carry it.</summary>
    private bool IsToBeAskedToPersist(PrimaryLink link) => link.Streams && Math.Min(replies.PersistUpTo, link.NextOffset - 1) > link.PersistAsked;
}
