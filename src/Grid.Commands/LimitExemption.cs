namespace Grid.Commands;

/// <summary>
/// How far a call may exceed a memory or keyspace limit. Each level has more reserve than the one below, so that calls of a lower level
/// cannot use up what consumers need to empty the store.
/// </summary>
internal enum LimitExemption
{
    /// <summary>The call adds data.</summary>
    None,

    /// <summary>The call's first write command adds no data. Valkey lets such a script finish too.</summary>
    Maintenance,

    /// <summary>The call has delivered stream entries, prepared a group for that, or renamed a key.</summary>
    Delivery,

    /// <summary>The call has taken, moved, claimed or acknowledged an element.</summary>
    Consumption,
}

/// <summary>Classifies the write commands.</summary>
internal static class LimitExemptions
{
    /// <summary>Returns the level that a command gives its call by changing something.</summary>
    public static LimitExemption Of(string command) => command switch
    {
        "LPOP" or "RPOP" or "LMPOP" or "BLPOP" or "BRPOP" or "BLMPOP" or "LREM"
            or "LMOVE" or "BLMOVE" or "RPOPLPUSH" or "BRPOPLPUSH"
            or "SPOP" or "SREM" or "SMOVE"
            or "ZPOPMIN" or "ZPOPMAX" or "ZMPOP" or "BZPOPMIN" or "BZPOPMAX" or "BZMPOP" or "ZREM"
            or "XACK" or "XCLAIM" or "XAUTOCLAIM" or "XDEL" or "XDELEX" or "XACKDEL"
            or "GETDEL" or "HGETDEL" => LimitExemption.Consumption,
        "XREADGROUP" or "XGROUP" or "RENAME" or "RENAMENX" or "GRID.MOVE" => LimitExemption.Delivery,
        "DEL" or "UNLINK" or "HDEL" or "LTRIM" or "XTRIM" or "XSETID" or "ZREMRANGEBYRANK" or "ZREMRANGEBYSCORE" or "ZREMRANGEBYLEX"
            or "EXPIRE" or "PEXPIRE" or "EXPIREAT" or "PEXPIREAT" or "PERSIST" or "GETEX" or "DELIFEQ"
            or "GRID.DB.FLUSHDB" or "GRID.DB.FLUSHALL"
            or "HEXPIRE" or "HPEXPIRE" or "HEXPIREAT" or "HPEXPIREAT" or "HPERSIST" or "HGETEX" => LimitExemption.Maintenance,
        _ => LimitExemption.None,
    };

    /// <summary>Returns a call's level after one more of its write commands has run.</summary>
    /// <param name="call">The level so far, or null if this was the first write command.</param>
    /// <param name="command">The command's level.</param>
    /// <param name="hasWritten">Whether the command changed something.</param>
    public static LimitExemption After(LimitExemption? call, LimitExemption command, bool hasWritten)
    {
        LimitExemption level = call ?? (command == LimitExemption.None ? command : LimitExemption.Maintenance);
        return hasWritten && command > LimitExemption.Maintenance && command > level ? command : level;
    }
}
