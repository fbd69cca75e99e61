using Grid.Formats.Vcs;
using Grid.Replication.Primary;

namespace Grid.Replication.FullSync;

/// <summary>Pure functions that select the replicas that share a snapshot, and its codec.</summary>
internal static class Cohort
{
    /// <summary>
    /// Selects the replicas for the next snapshot. With <see cref="MixedCohort.Split"/>, selects only those with the same codec as the
    /// first. The others get the following snapshot without a new window.
    /// </summary>
    /// <param name="waiting">The waiting replicas, in arrival order.</param>
    /// <param name="options">The primary's settings.</param>
    public static List<PrimaryLink> Choose(List<PrimaryLink> waiting, PrimaryOptions options)
    {
        IEnumerable<PrimaryLink> chosen = waiting;
        if (options.Compress && options.MixedCohort == MixedCohort.Split)
            chosen = chosen.Where(link => link.CodecBy(options) == waiting[0].CodecBy(options));
        return [.. options.MaxCohort > 0 ? chosen.Take(options.MaxCohort) : chosen];
    }

    /// <summary>
    /// Selects the snapshot's codec: plaintext unless compression is on and every member can decompress, otherwise the strongest configured
    /// codec that all members support.
    /// </summary>
    public static (CodecReason Reason, VcsCodec Codec, string Why) DecideCodec(List<PrimaryLink> members, PrimaryOptions options)
    {
        if (!options.Compress)
            return (CodecReason.CompressionOff, VcsCodec.Lz4, "plaintext: compression is off");
        string[] incapable = WithoutLz4(members);
        if (incapable.Length > 0)
            return (CodecReason.MemberCannotDecode, VcsCodec.Lz4, $"plaintext: {CannotText(incapable)} decode lz4");
        if (options.Codec == VcsCodec.Lz4)
            return (CodecReason.EveryMemberDecodes, VcsCodec.Lz4, "lz4: every member decodes it");
        string[] older = [.. members.Where(static link => !link.DecodesZstd).Select(static link => link.Silo)];
        return older.Length == 0
            ? (CodecReason.EveryMemberDecodes, VcsCodec.Zstd, "zstd: every member decodes it")
            : (CodecReason.EveryMemberDecodes, VcsCodec.Lz4, $"lz4: {CannotText(older)} decode zstd");
    }

    /// <summary>Returns the silos of the members that support only plaintext.</summary>
    public static string[] WithoutLz4(List<PrimaryLink> members) => [.. members.Where(static link => !link.DecodesLz4).Select(static link => link.Silo)];

    private static string CannotText(string[] silos) => $"{string.Join(", ", silos)} {(silos.Length == 1 ? "does" : "do")} not";
}
