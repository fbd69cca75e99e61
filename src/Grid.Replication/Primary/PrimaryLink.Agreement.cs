using Grid.Formats.Links;
using Grid.Formats.Vcs;
using Grid.Replication.Links;

namespace Grid.Replication.Primary;

/// <content>Negotiates the codec of the command stream, which is fixed for the lifetime of the link.</content>
internal sealed partial class PrimaryLink
{
    public bool DecodesLz4 => Request.Capabilities.HasFlag(ReplicaCapabilities.Lz4);

    public bool DecodesZstd => Request.Capabilities.HasFlag(ReplicaCapabilities.Zstd);

    /// <summary>Returns the strongest configured codec that the replica supports, or null for plaintext.</summary>
    public VcsCodec? CodecBy(PrimaryOptions options)
    {
        if (!options.Compress || !DecodesLz4)
            return null;
        return options.Codec == VcsCodec.Zstd && DecodesZstd ? VcsCodec.Zstd : VcsCodec.Lz4;
    }

    /// <summary>Selects the codec of the command stream.</summary>
    public void Agree(PrimaryOptions options) => Compression.Open(CodecBy(options), options);

    /// <summary>Returns the traits that tell the replica which codec was selected.</summary>
    public LinkTraits TraitsBy(PrimaryOptions options)
    {
        LinkTraits traits = Offered(options);
        if (options is { Compress: true, Codec: VcsCodec.Zstd })
            traits |= LinkTraits.OffersZstd;
        return Packer switch
        {
            null => traits,
            { Codec: VcsCodec.Zstd } => traits | LinkTraits.PackedCommands | LinkTraits.ZstdCommands,
            _ => traits | LinkTraits.PackedCommands,
        };
    }

    /// <summary>Returns the offer of compression, which every heartbeat repeats.</summary>
    public static LinkTraits Offered(PrimaryOptions options) => options.Compress ? LinkTraits.OffersPacking : LinkTraits.None;
}
