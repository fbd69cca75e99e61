using Grid.Commands;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Security.Users;

namespace Grid.Resp.Sessions;

/// <summary>Runs a command at the port at once. It writes its reply or throws <c>CommandException</c>.</summary>
internal delegate void RespHandler(RespSession session, CommandArguments arguments, RespWriter reply);

/// <summary>Runs a command at the port that has to wait. It writes its reply or throws <c>CommandException</c>.</summary>
internal delegate Task AsyncRespHandler(RespSession session, RespRequest request, RespWriter reply);

/// <summary>Starts a command by one call of <see cref="RespSession.Forward"/> or <see cref="RespSession.Defer"/>, or throws.</summary>
internal delegate void RespRouter(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded);

/// <summary>Throws <c>CommandException</c> if a command on a keyspace would be refused for a permission or a limit.</summary>
internal delegate void RespGuard(RespSession session, string keyspace, CommandArguments arguments);

/// <summary>How an <see cref="AsyncRespHandler"/> is ordered with the connection's other commands.</summary>
internal enum Scheduling
{
    /// <summary>It starts after all earlier calls have completed, and later commands start after it has completed.</summary>
    Exclusive,

    /// <summary>It starts at once. It must make its calls and use the connection's state before its first await.</summary>
    Concurrent,

    /// <summary>Like <see cref="Concurrent"/>, but it starts after all earlier writes have completed.</summary>
    AfterWrites,

    /// <summary>Like <see cref="Exclusive"/>, for a command that waits for other clients.</summary>
    Blocking,
}

/// <summary>The states of a connection in which a command behaves specially.</summary>
[Flags]
internal enum CommandTraits
{
    None = 0,

    /// <summary>It runs before a login.</summary>
    Anonymous = 1,

    /// <summary>It runs on a RESP2 connection that has subscriptions.</summary>
    Subscribed = 2,

    /// <summary>It runs at once between MULTI and EXEC.</summary>
    NotQueued = 4,

    /// <summary>It is an error between MULTI and EXEC.</summary>
    NotInTransaction = 8,

    /// <summary>It can touch keys that it does not name; see <see cref="ShardCall.IsBarrier"/>.</summary>
    Barrier = 16,

    /// <summary>Its reply is a message, which CLIENT REPLY does not suppress.</summary>
    NeverMuted = 32,

    /// <summary>It may join the connection's <see cref="DirectCommands"/>. Every other command flushes them before it starts.</summary>
    Direct = 64,

    /// <summary>It adds an element where other clients look for work; see <see cref="ShardCall.IsInsertion"/>.</summary>
    Insertion = 128,

    /// <summary>It needs no draft of its collection, so several in a row on one key are cheaper in one transaction.</summary>
    Sequence = 256,
}

/// <summary>A command of the RESP port. It has a <see cref="Spec"/> if a shard runs it, and otherwise a handler.</summary>
/// <remarks>A command on a whole database has both. The shard runs it only in a transaction in which a data command follows.</remarks>
/// <param name="Name">The name in uppercase. That of a subcommand has two words.</param>
/// <param name="Arity">The number of arguments including the name, or its negation if that is the minimum.</param>
internal sealed record RespCommand(string Name, int Arity)
{
    public CommandSpec? Spec { get; init; }

    public RespHandler? Handler { get; init; }

    public AsyncRespHandler? AsyncHandler { get; init; }

    /// <summary>Starts the command outside a transaction, in place of the default.</summary>
    public RespRouter? Router { get; init; }

    /// <summary>Runs the command if its keys are on several shards and its size or the format level may not allow a transaction.</summary>
    public RespRouter? Splitter { get; init; }

    /// <summary>Converts the command to the one that the shard runs.</summary>
    public Func<RespSession, RespRequest, RespRequest>? Translator { get; init; }

    /// <summary>Provides the code that the <see cref="Translator"/> needs, if the command names a script or function.</summary>
    public ICodeSource? CodeSource { get; init; }

    public Scheduling Scheduling { get; init; }

    public CommandTraits Traits { get; init; }

    /// <summary>The permissions on the cluster that the command needs.</summary>
    public GridPermissions Permissions { get; init; }

    /// <summary>Makes the handler's own checks in advance, for a transaction that the command must not fail in the middle of.</summary>
    public RespGuard? Guard { get; init; }

    /// <summary>The subcommands, if the command is only their common first word.</summary>
    public IReadOnlyList<RespCommand> Subcommands { get; init; } = [];

    /// <summary>The name in lowercase, as in <c>client|id</c>.</summary>
    public string FullName { get; } = Name.ToLowerInvariant().Replace(' ', '|');

    /// <summary>The position in <see cref="RespCommandTable.Indexed"/>, which the table sets.</summary>
    public int Index { get; set; }

    public bool Accepts(int arguments) => Arity < 0 ? arguments >= -Arity : arguments == Arity;

    public bool Has(CommandTraits trait) => (Traits & trait) != 0;
}
