using System.Text;
using Grid.Formats.Commands;
using Grid.Formats.Mutations;

namespace Grid.Commands.Transactions;

/// <summary>Gives each entry that a command has written the keyspace events that Redis would publish for it. One instance serves one call.</summary>
/// <remarks>For the text of events, see <see cref="KeyChangeKind.Events"/>.</remarks>
internal sealed class EventRecorder
{
    private const string Deleted = "gdel ", Expires = "gexpire ", Created = "nnew ";

    /// <summary>The entries that the current command has written, with the events that its handler has added.</summary>
    private readonly Dictionary<Entry, string> _written = [];

    /// <summary>Those of them that did not exist before the command.</summary>
    private readonly HashSet<Entry> _missing = [];

    /// <summary>Call this before an entry changes.</summary>
    public void OnWritten(Entry entry)
    {
        if (_written.TryAdd(entry, "") && !entry.Exists)
            _missing.Add(entry);
    }

    /// <inheritdoc cref="Entry.NoteEvent"/>
    public void Add(Entry entry, string name)
    {
        OnWritten(entry);
        string added = _written[entry];
        _written[entry] = added.Contains(name, StringComparison.Ordinal) ? added : added + name;
    }

    /// <summary>Records the events of a command that has succeeded.</summary>
    public void OnCompleted(string command, CommandArguments arguments)
    {
        foreach ((Entry entry, string added) in _written)
        {
            if (entry.Keyspace == StagingKeyspace.Name)
                continue;
            string events = EventsOf(command, arguments, entry, added);
            entry.AddEvents(Encoding.ASCII.GetBytes(events.Length > 0 && IsCreated(command, entry) ? Created + events : events));
        }

        _written.Clear();
        _missing.Clear();
    }

    /// <summary>Redis deletes the destination of these commands first, so it is always new.</summary>
    private bool IsCreated(string command, Entry entry) =>
        entry.Exists && (_missing.Contains(entry) || command is "RENAME" or "COPY" or "RESTORE");

    private static string EventsOf(string command, CommandArguments arguments, Entry entry, string added) =>
        Removal(command, arguments, entry) is { } removal ? removal + added + (entry.Exists ? "" : Deleted)
        : command is "RENAME" or "RENAMENX" or "GRID.MOVE" ? $"g{(command[0] == 'R' ? "rename" : "move")}_{(entry.Exists ? "to" : "from")} "
        : command is "GRID.DB.FLUSHDB" or "GRID.DB.FLUSHALL" or "GRID.DB.SWAPDB" ? ""
        : entry.Exists ? Addition(command, arguments, entry) + added
        : Deleted;

    /// <summary>Returns the events of a command that can remove the last element, or null for another command.</summary>
    private static string? Removal(string command, CommandArguments arguments, Entry entry) => command switch
    {
        "LPOP" or "BLPOP" => "llpop ",
        "RPOP" or "BRPOP" => "lrpop ",
        "LMPOP" or "BLMPOP" => arguments.Is(EndOfKeys(command, arguments), "LEFT"u8) ? "llpop " : "lrpop ",
        "LMOVE" or "BLMOVE" => Move(arguments, entry, arguments.Is(3, "LEFT"u8) ? "llpop " : "lrpop ", arguments.Is(4, "LEFT"u8) ? "llpush " : "lrpush "),
        "RPOPLPUSH" or "BRPOPLPUSH" => Move(arguments, entry, "lrpop ", "llpush "),
        "SMOVE" => Move(arguments, entry, "ssrem ", "ssadd "),
        "ZPOPMIN" or "BZPOPMIN" => "zzpopmin ",
        "ZPOPMAX" or "BZPOPMAX" => "zzpopmax ",
        "ZMPOP" or "BZMPOP" => arguments.Is(EndOfKeys(command, arguments), "MIN"u8) ? "zzpopmin " : "zzpopmax ",
        "HGETDEL" => "hhdel ",
        "LREM" or "LTRIM" or "SREM" or "SPOP" or "HDEL" or "ZREM" or "ZREMRANGEBYRANK" or "ZREMRANGEBYSCORE" or "ZREMRANGEBYLEX" => Named(command),

        // The events of expiries depend on each field, so the handlers add them.
        "HEXPIRE" or "HPEXPIRE" or "HEXPIREAT" or "HPEXPIREAT" or "HGETEX" or "HPERSIST" => "",
        "HSETEX" => "hhset ",
        _ => null,
    };

    /// <summary>Returns the events of a command after which the entry exists.</summary>
    private static string Addition(string command, CommandArguments arguments, Entry entry) => command switch
    {
        "SETNX" or "GETSET" or "MSET" or "MSETNX" or "BITOP" or "GRID.LIMIT" or "GRID.PATCH" => "$set ",
        "SET" => HasExpiryOption(arguments, first: 3) ? "$set " + Expires : "$set ",
        "GRID.SET" => arguments.Integer(6) != 0 ? "$set " + Expires : "$set ",
        "GRID.ADD" => arguments.Count > 5 ? "hhincrbyfloat " : "$incrbyfloat ",
        "MSETEX" => HasExpiryOption(arguments, first: 2 + (2 * (int)arguments.Integer(1))) ? "$set " + Expires : "$set ",
        "SETEX" or "PSETEX" => "$set " + Expires,
        "GETEX" or "PERSIST" or "EXPIRE" or "PEXPIRE" or "EXPIREAT" or "PEXPIREAT" => entry.ExpiresAtMs == 0 ? "gpersist " : Expires,
        "INCR" or "DECR" or "INCRBY" or "DECRBY" or "GRID.INCREMENT" => "$incrby ",
        "APPEND" or "SETRANGE" or "INCRBYFLOAT" => Named(command, '$'),
        "SETBIT" or "BITFIELD" => "$setbit ",
        "PFADD" or "PFMERGE" => "$pfadd ",
        "COPY" => "gcopy_to ",
        "RESTORE" or "GRID.LOAD" or "GRID.FILL" => "grestore ",
        "SORT" => "lsortstore ",
        "LPUSH" or "LPUSHX" => "llpush ",
        "RPUSH" or "RPUSHX" => "lrpush ",
        "HMSET" or "HSETNX" => "hhset ",
        "ZADD" => HasIncrementOption(arguments) ? "zzincr " : "zzadd ",
        "ZINCRBY" => "zzincr ",
        "GEOADD" => "zzadd ",
        "GEORADIUS" or "GEORADIUSBYMEMBER" => "zgeoradiusstore ",
        "GEOSEARCHSTORE" => Named(command, 'z'),
        "XADD" or "XDEL" or "XTRIM" or "XSETID" => Named(command, 't'),
        "XGROUP" when !arguments.Is(1, "CREATECONSUMER"u8) => Named($"XGROUP-{Encoding.ASCII.GetString(arguments[1])}", 't'),
        ['L' or 'S' or 'H' or 'Z', ..] => Named(command),
        _ => "",
    };

    /// <summary>Returns the event with a command's name. The first letter of most commands is their class.</summary>
    private static string Named(string command, char? eventClass = null) => $"{eventClass ?? command[0]}{command} ".ToLowerInvariant();

    private static string Move(CommandArguments arguments, Entry entry, string taken, string added) =>
        (entry.Key.SequenceEqual(arguments[2]) ? added : "") + (entry.Key.SequenceEqual(arguments[1]) ? taken : "");

    /// <summary>Returns the index after the counted keys of a pop. A blocking one starts with its timeout.</summary>
    private static int EndOfKeys(string command, CommandArguments arguments) =>
        command[0] == 'B' ? 3 + (int)arguments.Integer(2) : 2 + (int)arguments.Integer(1);

    private static bool HasExpiryOption(CommandArguments arguments, int first)
    {
        for (int i = first; i < arguments.Count; i += arguments.Is(i, "IFEQ"u8) ? 2 : 1)
        {
            if (arguments.Is(i, "EX"u8) || arguments.Is(i, "PX"u8) || arguments.Is(i, "EXAT"u8) || arguments.Is(i, "PXAT"u8))
                return true;
        }

        return false;
    }

    /// <summary>The options end at the first score.</summary>
    private static bool HasIncrementOption(CommandArguments arguments)
    {
        for (int i = 2; i < arguments.Count && !NumberText.TryParse(arguments[i], out double _); i++)
        {
            if (arguments.Is(i, "INCR"u8))
                return true;
        }

        return false;
    }
}
