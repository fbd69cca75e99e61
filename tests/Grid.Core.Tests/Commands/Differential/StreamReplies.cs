namespace Grid.Core.Tests.Commands.Differential;

/// <summary>Removes the parts of the replies to stream commands that differ between servers.</summary>
internal static class StreamReplies
{
    /// <summary>Fields that depend on the clock or on the server's internals.</summary>
    private static readonly string[] IgnoredFields =
    [
        "radix-tree-keys", "radix-tree-nodes", "seen-time", "active-time", "idle", "inactive", "nacked-count", "idmp-duration",
        "idmp-maxsize", "pids-tracked", "iids-tracked", "iids-added", "iids-duplicates",
    ];

    /// <summary>Formats a reply without the fields of XINFO that are specific to a server or that some formats lack.</summary>
    public static string Normalize(Reply reply) => Without(reply, IgnoredFields).ToString();

    public static Reply Without(Reply reply, string[] fields) => reply.Items is not { } items ? reply : reply with
    {
        Items = [.. items.Where((item, i) => !fields.Contains(items[i & ~1].Text)).Select(item => Without(item, fields))],
    };

    /// <summary>Replaces the idle time or delivery time, which is the second to last element, in each pending entry.</summary>
    public static Reply WithoutTimes(Reply reply) => reply.Items switch
    {
        [{ Type: '$' }, .., { Type: ':' }, { Type: ':' } count] items when items.Length is 3 or 4 =>
            reply with { Items = [.. items[..^2], count] },
        { } items => reply with { Items = [.. items.Select(WithoutTimes)] },
        _ => reply,
    };
}
