namespace Grid.Following.Psync;

/// <summary>The version of Valkey that Grid announces as a replica.</summary>
/// <remarks>Valkey writes the snapshot in that version's format, and closes the connection at the first key that the format lacks.</remarks>
internal static class ValkeyRelease
{
    /// <summary>The release that introduced the newest format that Grid reads. A test ties it to the RDB reader.</summary>
    public static readonly Version Announced = new(9, 2, 0);

    /// <summary>Returns a warning for the operator if a server is a newer Valkey, and otherwise null.</summary>
    public static string? DescribeGap(SourceInfo info)
    {
        bool isNewer = Version.TryParse(info["valkey_version"].Split('-')[0], out Version? version)
            && new Version(version.Major, version.Minor, 0) > Announced;
        return isNewer
            ? $"{info.Product} aborts each snapshot if a key needs a newer format than that of Valkey {Announced.ToString(2)}, which Grid " +
                "reads. In that case, delete the key, upgrade Grid, or follow with --option mode=scan."
            : null;
    }
}
