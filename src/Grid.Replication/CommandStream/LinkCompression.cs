using Grid.Formats.Vcs;
using Grid.Replication.Links;
using Grid.Replication.Primary;

namespace Grid.Replication.CommandStream;

/// <summary>Decides which mutations of one link are compressed with its negotiated codec, and counts the bytes of all of them.</summary>
/// <remarks>
/// Small items are compressed on the command stream, which competes with snapshots, and between zones, where traffic is billed. Plain and
/// compressed items can alternate freely, so the replica takes no part in this decision. Not thread-safe.
/// </remarks>
internal sealed class LinkCompression(PrimaryLink link) : IDisposable
{
    private HistoryBudget? _reservedFrom;
    private bool _packsSmallItems;
    private long _reportedRawBytes;
    private long _reportedWireBytes;

    /// <summary>The compressor, or null for plaintext.</summary>
    public CommandPacker? Packer { get; private set; }

    /// <summary>The size from which <see cref="Packer"/> gets an item's mutations.</summary>
    public int PackFromBytes { get; private set; }

    /// <summary>Whether the link has a codec, but sends items plain although they are large enough to shrink.</summary>
    public bool IsBulkOnly { get; private set; }

    /// <summary>The size of all mutations sent, before compression.</summary>
    public long RawBytes { get; private set; }

    /// <summary>The size of those mutations as sent, without the items' headers.</summary>
    public long WireBytes { get; private set; }

    /// <summary>Starts a frame with the negotiated codec, or plaintext if it is null.</summary>
    public void Open(VcsCodec? codec, PrimaryOptions options)
    {
        Dispose();
        Packer = codec is null ? null : new CommandPacker(options.Checksums) { Codec = codec.Value };
        Update(options);
    }

    /// <summary>Follows the link's handoff, the settings and the free memory. Call this periodically.</summary>
    public void Update(PrimaryOptions options)
    {
        if (Packer is null)
            return;
        bool isWanted = link.Handoff.Step != HandoffStep.Done || link.Request.IsCrossZone || options.PacksWithinZone;
        if (!isWanted)
        {
            EndReservation();
        }
        else if (!_packsSmallItems && options.HistoryBudget?.TryReserve(Packer.Codec) != false)
        {
            _packsSmallItems = true;
            _reservedFrom = options.HistoryBudget;
        }

        PackFromBytes = _packsSmallItems ? options.PackFromBytes : options.BulkFromBytes;
        IsBulkOnly = PackFromBytes > options.PackFromBytes;
    }

    /// <summary>Counts the mutations of one item.</summary>
    public void Count(int rawBytes, int wireBytes)
    {
        RawBytes += rawBytes;
        WireBytes += wireBytes;
    }

    /// <summary>Reports the bytes since the last call, so that no write pays for a counter that all lanes share.</summary>
    public void ReportBytes(IPrimaryOutput output)
    {
        if (RawBytes == _reportedRawBytes)
            return;
        output.CountMutationBytes(RawBytes - _reportedRawBytes, WireBytes - _reportedWireBytes, link.Request.IsCrossZone);
        _reportedRawBytes = RawBytes;
        _reportedWireBytes = WireBytes;
    }

    /// <summary>Describes the compression for an event.</summary>
    public string Describe()
    {
        string codec = Packer?.Codec switch { null => "plain", VcsCodec.Zstd => "zstd", _ => "lz4" };
        return IsBulkOnly ? $"{codec} for bulk writes" : codec;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        EndReservation();
        Packer?.Dispose();
    }

    private void EndReservation()
    {
        _reservedFrom?.Release(Packer!.Codec);
        _reservedFrom = null;
        _packsSmallItems = false;
    }
}
