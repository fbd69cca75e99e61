namespace Grid.Silo;

/// <content>The limits of Lua scripts.</content>
public sealed partial class GridOptions
{
    /// <summary>
    /// How long a Lua script can run, in milliseconds. A script that exceeds it fails and changes nothing. Its shard serves nothing else in
    /// the meantime.
    /// </summary>
    [Setting(Least = 10, Most = 600_000)]
    public int MaxScriptMs { get; set; } = 10_000;

    /// <summary>The memory that a Lua script can allocate, including garbage. A script that exceeds it fails and changes nothing.</summary>
    [Setting(Least = 1 << 20, Most = 64L << 30)]
    public long MaxScriptBytes { get; set; } = 1L << 30;
}
