using Grid.Commands.Transactions;

namespace Grid.Silo;

/// <content>The limits of commands and Lua scripts.</content>
public sealed partial class GridOptions
{
    /// <summary>
    /// How long a Lua script can run, in milliseconds. A script that exceeds it fails and changes nothing. Its shard serves nothing else in
    /// the meantime.
    /// </summary>
    [Setting(Least = 10, Most = 600_000)]
    public int MaxScriptMs { get; set; } = 10_000;

    /// <summary>
    /// The memory that a Lua script can allocate, including garbage. A script that exceeds it fails and changes nothing. All running commands
    /// together are also limited to a third of the silo's free memory.
    /// </summary>
    [Setting(Least = 1 << 20, Most = 64L << 30)]
    public long MaxScriptBytes { get; set; } = 1L << 30;

    /// <summary>The maximum number of keys that one command, transaction or script uses. A call that exceeds it fails and changes nothing.</summary>
    [Setting(Least = 1, Most = 100_000_000)]
    public int MaxCallKeys { get; set; } = CallLimits.Default.MaxKeys;

    /// <summary>The maximum number of commands that one transaction or script runs. A call that exceeds it fails and changes nothing.</summary>
    [Setting(Least = 2, Most = 1_000_000_000)]
    public int MaxCallCommands { get; set; } = CallLimits.Default.MaxCommands;

    /// <summary>
    /// The maximum work of one command, transaction or script in searches, sorts and set operations. A step costs about as much as reading
    /// one element. A call that exceeds it fails and changes nothing.
    /// </summary>
    [Setting(Least = 1000, Most = 10_000_000_000)]
    public long MaxCallSteps { get; set; } = CallLimits.Default.MaxSteps;
}
