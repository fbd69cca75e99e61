using Grid.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Scripting;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>Builds the table of the RESP port from the engine's commands and the port's own.</summary>
internal static class RespCommands
{
    /// <summary>The engine's own commands take keyspace names and nested commands, and are not part of the Redis protocol.</summary>
    private const string InternalPrefix = "GRID.";

    /// <param name="engine">The commands that shards run, including those of <paramref name="scripts"/>.</param>
    /// <param name="scripts">The provider of EVAL.</param>
    public static RespCommandTable Create(CommandTable engine, ScriptCommands scripts) => new(
    [
        .. engine.All.Where(static spec => !spec.Name.StartsWith(InternalPrefix, StringComparison.Ordinal)).Select(Expose),
        new RespCommand("MOVE", 3) { Spec = engine.Find("GRID.MOVE"u8), Translator = KeyspaceCommands.TranslateMove, Traits = CommandTraits.Barrier },
        new RespCommand("RESTORE-ASKING", -4) { Spec = engine.Find("RESTORE"u8), Translator = static (_, request) => Rename(request, "RESTORE") },
        ScriptLoading.ByHash("EVALSHA", engine.Find("EVAL"u8)!),
        ScriptLoading.ByHash("EVALSHA_RO", engine.Find("EVAL_RO"u8)!),
        .. ScriptLoading.Subcommands(scripts.CheckSyntax),
        .. new FunctionCommands(engine).All,
        .. ConnectionCommands.All,
        .. ClientCommands.All,
        .. ClientListCommands.All,
        .. TrackingCommands.All,
        .. TransactionCommands.All,
        .. KeyspaceCommands.All,
        .. PubSubCommands.All,
        .. ServerCommands.All,
        .. ConfigCommands.All,
        .. IntrospectionCommands.All,
        .. SlowLogCommands.All,
        .. AclCommands.All,
        .. ClusterCommands.All,
        .. SentinelCommands.All,
        .. InfoCommand.All,
        MonitorCommand.Command,
        .. new SyncCommands().All,
    ]);

    private static RespRequest Rename(RespRequest request, string name) => RespRequest.Build(command => command.Add(name).AddFrom(request.Arguments, 1));

    private static RespCommand Expose(CommandSpec spec)
    {
        RespCommand command = new(spec.Name, spec.Arity) { Spec = spec };
        RespCommand direct = command with { Traits = CommandTraits.Direct };
        return spec.Name switch
        {
            "GET" or "SET" => direct with { Router = ShardCommands.ForwardString },
            "MGET" => direct with { Splitter = SplitCommands.Values },
            "MSET" or "DEL" or "UNLINK" or "EXISTS" or "TOUCH" => direct with { Splitter = SplitCommands.Sum },
            "SUNION" or "SINTER" or "SDIFF" or "SINTERCARD" => direct with { Splitter = SplitCommands.Sets },
            "LPUSH" or "RPUSH" or "ZADD" =>
                command with { Traits = CommandTraits.Direct | CommandTraits.Insertion | CommandTraits.Sequence },
            "HSET" or "HMSET" => command with { Traits = CommandTraits.Direct | CommandTraits.Sequence },
            "LPUSHX" or "RPUSHX" or "LINSERT" or "LMOVE" or "RPOPLPUSH" or "SADD" or "SMOVE" or "XADD" =>
                command with { Traits = CommandTraits.Direct | CommandTraits.Insertion },
            "BLPOP" or "BRPOP" or "BZPOPMIN" or "BZPOPMAX" => command with { Router = BlockingCommands.Pop },
            "BLMPOP" or "BZMPOP" => command with { Router = BlockingCommands.PopMany },
            "BLMOVE" or "BRPOPLPUSH" => command with { Router = BlockingCommands.Move },
            "XREAD" or "XREADGROUP" => command with { Router = BlockingCommands.ReadStreams },
            "COPY" => command with { Translator = KeyspaceCommands.TranslateCopy, Traits = CommandTraits.Barrier },
            "EVAL" or "EVAL_RO" => command with { Translator = ScriptLoading.Remember, Traits = CommandTraits.Barrier },
            "MEMORY" => new RespCommand("MEMORY USAGE", -3) { Spec = spec },
            "SORT" or "SORT_RO" => command with { Traits = CommandTraits.Barrier },
            _ => direct,
        };
    }
}
