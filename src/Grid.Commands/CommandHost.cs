using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Commands;

/// <summary>What the process that hosts a shard provides to its commands.</summary>
internal sealed record CommandHost
{
    /// <summary>The standard commands, without permission checks.</summary>
    public static CommandHost Default { get; } = new();

    /// <summary>Returns the commands. The standard table is not built until a command runs.</summary>
    public Func<CommandTable> Commands { get; init; } = static () => CommandTable.Standard;

    /// <summary>Returns the limits for the next call.</summary>
    public Func<CallLimits> Limits { get; init; } = static () => CallLimits.Default;

    /// <summary>The memory that the calls share with those of other shards.</summary>
    public CallMemoryPool Memory { get; init; } = CallMemoryPool.OfProcess;

    /// <summary>The thread that runs the calls.</summary>
    public ICallThread Thread { get; init; } = new DedicatedThread();

    /// <summary>Returns the permissions of a principal other than 0 on a keyspace.</summary>
    public Func<ulong, string, KeyAccess> Permissions { get; init; } = static (_, _) => KeyAccess.All;

    /// <summary>Returns the keyspace that is a principal's only Redis database, or null.</summary>
    public Func<ulong, string?> RedisKeyspaceOf { get; init; } = static _ => null;

    /// <summary>Reports that a principal lacked permissions on a keyspace.</summary>
    public Action<ulong, string, KeyAccess> OnDenied { get; init; } = static (_, _, _) => { };

    private sealed class DedicatedThread : ICallThread;
}

/// <summary>The origin of a call to the engine.</summary>
/// <param name="Host">The host.</param>
/// <param name="Keyspace">The keyspace of the command's keys.</param>
/// <param name="Principal">The user, or 0 if permissions are not checked.</param>
internal readonly record struct CommandCall(CommandHost Host, string Keyspace, ulong Principal)
{
    /// <inheritdoc cref="OperationFlags.LenientIntegers"/>
    public bool HasLenientIntegers { get; init; }

    /// <summary>Whether the call is several commands, each preceded by its length. Their replies follow each other, unless one fails.</summary>
    public bool IsSequence { get; init; }
}
