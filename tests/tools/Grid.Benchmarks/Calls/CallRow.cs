namespace Grid.Benchmarks.Calls;

/// <summary>One kind of call. Semicolons separate its commands, and spaces separate their arguments.</summary>
/// <param name="Name">The name for <c>--rows</c>.</param>
/// <param name="Text">The description, in which <c>{n}</c> stands for the size.</param>
/// <param name="Size">The usual size.</param>
/// <param name="Data">Given the size, returns the commands that load an empty server.</param>
/// <param name="Call">Given the size and the number of a call, returns its commands. Repeating them must not change their cost.</param>
internal sealed record CallRow(string Name, string Text, int Size, Func<int, IEnumerable<string>> Data, Func<int, int, string> Call)
{
    /// <summary>The number of calls in a pipeline. Without one, the socket would dominate the cost of a cheap call.</summary>
    public int Depth { get; init; } = 1;

    public ReplyMatch Match { get; init; }

    /// <summary>Whether the command is a <c>SCAN</c>, and a call follows its cursor to the end.</summary>
    public bool FollowsCursor { get; init; }

    /// <summary>
    /// Given the size, returns a command that blocks that many other connections. Each call must wake one, which then sends it again.
    /// </summary>
    public Func<int, string>? Waiting { get; init; }

    public string Label => Text.Replace("{n}", $"{Size:N0}", StringComparison.Ordinal) + (Depth > 1 ? ", pipelined" : "");
}

/// <summary>How the replies of the two products must agree.</summary>
internal enum ReplyMatch
{
    Exact,
    AnyOrder,

    /// <summary>The reply is random, or describes the server.</summary>
    None,
}
