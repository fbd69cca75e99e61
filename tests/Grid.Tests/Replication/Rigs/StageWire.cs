using Grid.Formats.Buffers;
using Grid.Formats.Links;

namespace Grid.Tests.Replication.Rigs;

/// <summary>A fault that affects an item in transit.</summary>
internal enum WireFault
{
    /// <summary>The item is silently dropped.</summary>
    Lost,

    /// <summary>The item is delivered twice.</summary>
    Repeated,

    /// <summary>The item is delayed until another sync has been announced to the replica.</summary>
    Late,

    /// <summary>One bit is flipped.</summary>
    Flipped,

    /// <summary>Only the first half arrives.</summary>
    Cut,

    /// <summary>The body is corrupt but the item's checksum is valid, so the body's own format must detect it.</summary>
    Corrupted,

    /// <summary>Only the first half of the body arrives, with a valid checksum.</summary>
    Short,

    /// <summary>The body's envelope has a different version, with a valid checksum.</summary>
    Foreign,

    /// <summary>The header has a different version, with a valid checksum.</summary>
    Newer,
}

/// <summary>An ordered stream from the primary to a silo that delivers one item at a time.</summary>
internal sealed class StageWire(Stage stage, StageSilo target, bool isSnapshot)
{
    private readonly Queue<(PooledBuffer Item, long? Attach)> _queue = new();
    private readonly List<(LinkItemKind Kind, WireFault WireFault, int Left)> _faults = [];
    private readonly Queue<byte[]> _late = new();
    private long _committedShown = -1;
    private bool _isHeld;
    private LinkItemKind? _heldAt;

    private string Name => $"{(isSnapshot ? "snapshot" : "command")} stream to {target.Name}";

    /// <summary>The number of items that the replica has not accepted yet.</summary>
    public int Waiting => _queue.Count;

    /// <summary>The number of waiting items that belong to a snapshot.</summary>
    public int WaitingPieces => _queue.Count(item => item.Attach is null);

    /// <summary>The time since which waiting items have not been accepted, or the current time while items flow.</summary>
    public long StuckSinceMs { get; private set; }

    /// <summary>Sends an item of the primary's state machine, which is notified when the item is accepted.</summary>
    public void Send(PooledBuffer item, long attach) => _queue.Enqueue((item, attach));

    /// <summary>Sends a snapshot item.</summary>
    public void SendPiece(PooledBuffer item) => _queue.Enqueue((item, null));

    public void Clear()
    {
        while (_queue.TryDequeue(out (PooledBuffer Item, long? Attach) left))
            left.Item.Release();
        StuckSinceMs = stage.Ms;
    }

    /// <summary>Stops delivery. Items are queued.</summary>
    public void Hold()
    {
        stage.Act($"the {Name} stalls");
        _isHeld = true;
    }

    /// <summary>Stops delivery at the next item of a kind. That item and all later ones are queued.</summary>
    public void HoldAt(LinkItemKind kind)
    {
        stage.Act($"the {Name} will stall before the next {kind}");
        _heldAt = kind;
    }

    public void Resume()
    {
        stage.Act($"the {Name} moves again");
        _isHeld = false;
        _heldAt = null;
    }

    /// <summary>Applies a fault to the next items of a kind.</summary>
    public void Next(LinkItemKind kind, WireFault fault, int count = 1)
    {
        stage.Act($"the {Name}: the next {(count == 1 ? "" : $"{count} ")}{kind} will be {fault.ToString().ToLowerInvariant()}");
        _faults.Add((kind, fault, count));
    }

    /// <summary>Breaks the stream and notifies the sender.</summary>
    public void Break()
    {
        stage.Act($"the {Name} breaks");
        Clear();
        stage.Primary.LinkFailed(target.Name, "the stream broke");
    }

    /// <summary>Delivers one item, if the receiver can accept one.</summary>
    public bool TryDeliver()
    {
        if (_queue.Count == 0)
        {
            StuckSinceMs = stage.Ms;
            return false;
        }

        if (_isHeld || IsHeldAt(_queue.Peek().Item) || !stage.Reaches(stage.PrimaryName, target.Name) || target.Replica is null)
            return false;
        StuckSinceMs = stage.Ms;
        (PooledBuffer item, long? attach) = _queue.Dequeue();
        LinkItem head = LinkItem.Read(item.Span, out ReadOnlySpan<byte> body);
        WireFault? fault = FaultOf(head.Kind);
        Show(head, body.Length, fault);
        Hand(item, fault);
        item.Release();
        if (attach is { } link)
            stage.Call(() => stage.ItemSent(target.Name, link));
        return true;
    }

    private bool IsHeldAt(PooledBuffer item) => _heldAt is { } kind && LinkItem.Read(item.Span, out _).Kind == kind;

    private void Hand(PooledBuffer item, WireFault? fault)
    {
        if (fault == WireFault.Lost)
            return;
        byte[] bytes = item.Span.ToArray();
        if (fault == WireFault.Late)
        {
            _late.Enqueue(bytes);
            return;
        }

        if (fault == WireFault.Flipped)
            bytes[^1] ^= 0x10;
        if (fault == WireFault.Cut)
            bytes = bytes[..(bytes.Length / 2)];
        if (fault is WireFault.Corrupted or WireFault.Short or WireFault.Foreign or WireFault.Newer)
            bytes = InjectFault(item.Span, fault.Value);
        target.OnItem(bytes, isSnapshot);
        if (fault == WireFault.Repeated)
            target.OnItem(bytes, isSnapshot);
        if (LinkItem.Read(item.Span, out _).Kind == LinkItemKind.FullSync)
            HandLate();
    }

    private void HandLate()
    {
        while (_late.TryDequeue(out byte[]? bytes))
        {
            LinkItem head = LinkItem.Read(bytes, out ReadOnlySpan<byte> body);
            Show(head, body.Length, WireFault.Late);
            target.OnItem(bytes, isSnapshot);
        }
    }

    private static byte[] InjectFault(ReadOnlySpan<byte> item, WireFault fault)
    {
        PooledBuffer corrupted = PooledBuffer.Rent(item.Length);
        corrupted.Write(item);
        int middle = LinkItem.HeadLength + ((item.Length - LinkItem.HeadLength) / 2);
        if (fault == WireFault.Corrupted)
            corrupted.WritableSpan[middle] ^= 0x20;
        if (fault == WireFault.Short)
            corrupted.Truncate(middle);
        if (fault == WireFault.Foreign)
            corrupted.WritableSpan[LinkItem.HeadLength + 3]++;
        if (fault == WireFault.Newer)
            corrupted.WritableSpan[0]++;
        LinkItem.Seal(corrupted);
        byte[] bytes = corrupted.Span.ToArray();
        corrupted.Release();
        return bytes;
    }

    private WireFault? FaultOf(LinkItemKind kind)
    {
        int at = _faults.FindIndex(fault => fault.Kind == kind);
        if (at < 0)
            return null;
        (_, WireFault fault, int left) = _faults[at];
        if (left == 1)
            _faults.RemoveAt(at);
        else
            _faults[at] = (kind, fault, left - 1);
        return fault;
    }

    private static string Offsets(in LinkItem head) => head.C == 1 ? $"mutation {head.B}" : $"mutations {head.B} to {head.B + head.C - 1}";

    private static string Commands(in LinkItem head) => ((LinkTraits)head.C).HasFlag(LinkTraits.PackedCommands) ? "; commands packed" : "; commands plain";

    private void Show(in LinkItem head, int bodyBytes, WireFault? fault)
    {
        bool newlyCommitted = !isSnapshot && head.Committed > _committedShown;
        bool isShown = head.Kind switch
        {
            LinkItemKind.Heartbeat => newlyCommitted && stage.Settings.ShowsCommands,
            LinkItemKind.Mutations or LinkItemKind.PackedMutations => stage.Settings.ShowsCommands,
            _ => true,
        };
        if (!isShown && fault is null)
            return;
        string what = head.Kind switch
        {
            LinkItemKind.Continue => $"Continue behind {head.A}{Commands(head)}",
            LinkItemKind.FullSync => $"FullSync with snapshot {head.A} at {head.B}, {(((LinkTraits)head.C).HasFlag(LinkTraits.PackedSnapshot) ? "lz4" : "plaintext")}{(isSnapshot ? "" : Commands(head))}",
            LinkItemKind.Mutations => Offsets(head),
            LinkItemKind.PackedMutations => $"{Offsets(head)}, packed in {bodyBytes} bytes",
            LinkItemKind.SnapshotChunk => $"piece {head.Sequence}, bytes {head.B} to {head.B + bodyBytes - 1}",
            LinkItemKind.SnapshotEnd => $"end of snapshot {head.A} with {head.B} bytes",
            _ => head.Kind.ToString(),
        };
        if (newlyCommitted)
        {
            what += $"; committed {head.Committed}";
            _committedShown = head.Committed;
        }

        if (fault is { } reported)
            what += $" ({reported.ToString().ToLowerInvariant()})";
        stage.Pass(stage.Primary.Silo, isSnapshot ? "=>" : "->", target.Name, what);
    }
}
