using Grid.Core.Tests.Commands.Differential;

namespace Grid.Cluster.Tests.Resp.Differential;

/// <summary>Where Grid differs from a server. Such commands are not sent to the server.</summary>
internal static class KnownDifferences
{
    /// <summary>The server inherits this locale and sorts text by it, whereas Grid compares bytes.</summary>
    private static readonly string? Collation = new[] { "LC_ALL", "LC_COLLATE", "LANG" }
        .Select(Environment.GetEnvironmentVariable)
        .FirstOrDefault(static name => !string.IsNullOrEmpty(name));

    /// <summary>Returns whether the server lacks a form of the command that Valkey 8 has, or gives it another meaning.</summary>
    public static bool Lacks(RespConnection server, string[] command) => command switch
    {
        _ when command.Contains("ALPHA") => Collation is not (null or "C" or "POSIX" or "C.UTF-8"),
        _ when server.Send("COMMAND", "INFO", command[0]).Items![0].Items is null => true,

        // A negative offset selects nothing in Redis and in Grid, but not always in Valkey 9.
        _ when server.IsValkey =>
            command[0][0] == 'Z' && command.SkipWhile(static word => word != "LIMIT").Skip(1).FirstOrDefault() is ['-', ..],
        ["BITCOUNT", _, _] or ["GEOSEARCH", _, "BYPOLYGON", ..] => true,
        ["HSETEX", _, "NX" or "XX", ..] => true,
        ["ZRANK" or "ZREVRANK", _, _, _, ..] => server.Version.Major < 8,
        _ => command.Contains("IFEQ") || command.Contains("NOSCORES") || (command.Contains("NOVALUES") && server.Version.Major < 8),
    };

    /// <summary>Returns whether a command can change only the metadata of a stream, which aborts a watcher only in Grid.</summary>
    public static bool AbortsMoreWatchers(string[] command) =>
        command[0] is "XGROUP" or "XREADGROUP" or "XACK" or "XCLAIM" or "XAUTOCLAIM" or "XSETID";

    /// <summary>
    /// Compares the events of a key. Grid has one for a key that MSET repeats, reports an expiry in the past as a deletion, and can have
    /// none for a field that is set with an expiry in the past.
    /// </summary>
    public static bool HaveEquivalentEvents(string server, string grid)
    {
        bool setsExpiredField = server.Contains("hset hexpire hexpired", StringComparison.Ordinal);
        return Normalize(server).SequenceEqual(Normalize(grid));

        IEnumerable<string> Normalize(string events)
        {
            string[] names = events.Split(' ');
            return names
                .Where((name, i) => name != "set" || i == 0 || names[i - 1] != name)
                .Where(name => !(setsExpiredField && name is "hset" or "hexpire" or "hexpired"))
                .Select(static name => name == "expired" ? "del" : name);
        }
    }

    /// <summary>Returns whether Grid refused a command that the server accepts, or refuses in other words.</summary>
    public static bool IsStricter(RespConnection server, string[] command, string error) => command[0] switch
    {
        // Grid has no empty keys, does not read an empty score as 0, and has a lower limit on strings.
        _ when error.Contains("a key must have") || error.Contains("min or max is not a float") => command.Contains(""),
        "SETRANGE" => error.Contains("exceeds maximum allowed size"),

        // The servers take this index for one in a short list.
        "LSET" => command.Contains($"{long.MaxValue}"),

        // Redis does not name the missing member, and Grid names it only as far as it is UTF-8.
        ['G', 'E', 'O', ..] => error.Contains("does not exist"),
        _ when server.IsValkey => false,

        // Redis words these errors differently.
        _ when command.Contains("FIELDS") || command[0] == "MSETEX" => !error.Contains("WRONGTYPE"),

        // Redis validates these arguments in another order.
        "GETEX" => error.Contains("invalid expire time") || error.Contains("not an integer"),
        "BITCOUNT" or "BITPOS" => !error.Contains("WRONGTYPE"),
        _ when server.Version.Major >= 8 => false,

        // Redis 7.0 sorts an empty string as 0, and overlooks some overflows.
        "SORT" or "SORT_RO" => error.Contains("converted into double"),
        "LREM" or "LPOS" => error.Contains("value is out of range"),
        _ => error.Contains("timeout is out of range"),
    };
}
