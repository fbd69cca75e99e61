using Grid.Client;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;
using Grid.Security.Users;

namespace Grid.Resp.Sessions;

/// <summary>Sends an engine command to the shard of its first key on behalf of a connection. That shard reaches the other keys.</summary>
internal static class ShardCommands
{
    /// <summary>The size up to which a command that can be split is one transaction.</summary>
    /// <remarks>A transaction takes about 15 µs and 3 KB for each key. One on 500,000 can exceed the time limit of a call.</remarks>
    public const int MaxAtomicKeys = 100_000, MaxAtomicBytes = 32 << 20;

    /// <summary>A command on several shards with more keys runs as a barrier, which has the longer timeout of a transaction.</summary>
    private const int MaxQuickKeys = 10_000;

    [ThreadStatic]
    private static PooledList<int>? _keys;

    /// <summary>The routing key of a command without keys.</summary>
    public static ReadOnlySpan<byte> NoKey => "{}"u8;

    /// <summary>Sends a command whose reply goes to the client as it is.</summary>
    /// <exception cref="CommandException">The command cannot be sent.</exception>
    public static void Forward(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        if (command.Splitter is { } splitter
            && ExceedsTransaction(command.Spec!, arguments, encoded)
            && SpansShards(session, command.Spec!, arguments))
        {
            session.Direct.Flush();
            splitter(session, command, arguments, encoded);
            return;
        }

        if (!command.Has(CommandTraits.Direct) || !TryRunDirectly(session, command, arguments, encoded))
            ForwardCall(session, command, arguments, encoded);
    }

    /// <summary>Runs GET, or SET without options, as the shard's own operation, which is faster and can use the leased cache.</summary>
    public static void ForwardString(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        // Only a command records whether it has created its key.
        bool needsEvents = command.Spec!.CanWrite && session.Server.Events.Classes.ReportsNewKeys;
        if (arguments.Count > 3 || needsEvents || NeedsShardToAuthorize(session, command.Spec))
        {
            Forward(session, command, arguments, encoded);
            return;
        }

        Operation operation = command.Spec.CanWrite
            ? new Operation { Kind = OperationKind.Set, Key = CheckKey(arguments[1]), Value = arguments[2] }
            : new Operation { Kind = OperationKind.Get, Key = CheckKey(arguments[1]) };
        if (!session.Direct.TryAdd(command, operation, encoded))
            ForwardOperation(session, command.Name, operation);
    }

    /// <summary>Sends the operation of a command that <see cref="ILocalPrimaries"/> has declined.</summary>
    public static void ForwardDeclined(RespSession session, RespCommand command, in Operation operation)
    {
        if (operation.IsCommand)
            ForwardCall(session, command, CommandArguments.Parse(operation.Value, []), operation.Value);
        else
            ForwardOperation(session, command.Name, operation);
    }

    /// <summary>Sends a command for a handler.</summary>
    /// <returns>The reply, which may be an error.</returns>
    /// <exception cref="CommandException">The command cannot be sent.</exception>
    public static Task<byte[]> CallAsync(RespSession session, RespRequest request) =>
        CallAsync(session, session.Server.Commands.Resolve(request.Arguments), request);

    /// <summary>Sends the translation of a command for a handler.</summary>
    /// <inheritdoc cref="CallAsync(RespSession, RespRequest)"/>
    public static Task<byte[]> CallAsync(RespSession session, RespCommand command, RespRequest request)
    {
        ShardCall call = Prepare(session, command, request.Arguments, out ReadOnlySpan<byte> key);
        call.IsGroupable = false;
        return session.CallAsync(call, ToOperation(session, call, key, request.Encoded));
    }

    /// <summary>Sends a command that clients cannot name.</summary>
    /// <returns>The reply, which may be an error.</returns>
    public static Task<byte[]> CallAsync(RespSession session, ShardCall call, ReadOnlySpan<byte> key, RespRequest request) =>
        session.CallAsync(call, ToOperation(session, call, key, request.Encoded));

    /// <summary>Returns the indexes of a command's keys. They are valid until this thread's next call.</summary>
    public static ReadOnlySpan<int> FindKeys(CommandSpec spec, CommandArguments arguments)
    {
        PooledList<int> keys = _keys ??= [];
        keys.Release();
        spec.FindKeys(arguments, keys);
        return keys.Span;
    }

    /// <summary>Returns whether a command is too large to run as one transaction on several shards.</summary>
    private static bool ExceedsTransaction(CommandSpec spec, CommandArguments arguments, ReadOnlySpan<byte> encoded) =>
        encoded.Length > MaxAtomicBytes || (arguments.Count > MaxAtomicKeys && FindKeys(spec, arguments).Length > MaxAtomicKeys);

    /// <summary>Returns whether the keys of a command are on several shards.</summary>
    /// <exception cref="CommandException">An argument is not a valid key.</exception>
    public static bool SpansShards(RespSession session, CommandSpec spec, CommandArguments arguments) =>
        SpansShards(session, arguments, FindKeys(spec, arguments));

    private static bool SpansShards(RespSession session, CommandArguments arguments, ReadOnlySpan<int> keys)
    {
        (int first, bool spans) = (-1, false);
        foreach (int index in keys)
        {
            int shard = session.Server.Data.ShardOf(session.State.Keyspace, CheckKey(arguments[index]));
            first = first < 0 ? shard : first;
            spans |= shard != first;
        }

        return spans;
    }

    /// <exception cref="CommandException">The key is empty or too long.</exception>
    public static ReadOnlySpan<byte> CheckKey(ReadOnlySpan<byte> key) => key.Length is > 0 and <= GridLimits.KeyBytesMax
        ? key
        : throw new CommandException($"ERR a key must have 1 to {GridLimits.KeyBytesMax} bytes");

    /// <exception cref="CommandException">The encoded command is too long.</exception>
    public static ReadOnlySpan<byte> CheckSize(ReadOnlySpan<byte> encoded) => encoded.Length <= GridLimits.ValueBytesMax
        ? encoded
        : throw CommandException.Limit($"a command can have at most {GridLimits.ValueBytesMax >> 20} MiB");

    /// <summary>An operation has no user, so the port authorizes a get itself. The shard rejects a command and audits that.</summary>
    private static bool NeedsShardToAuthorize(RespSession session, CommandSpec spec) =>
        session.Server.Users.PrincipalOf(session.State.User) != 0
        && (spec.CanWrite || session.Server.Missing(session.State, GridPermissions.Read, session.State.Keyspace) != GridPermissions.None);

    private static bool TryRunDirectly(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        CommandSpec spec = command.Spec!;
        ReadOnlySpan<int> keys = FindKeys(spec, arguments);
        if (keys.IsEmpty)
            return false;
        Operation operation = new()
        {
            Kind = spec.CanWrite ? OperationKind.WriteCommand : OperationKind.ReadCommand,
            Key = CheckKey(arguments[keys[0]]),
            Value = encoded,
        };
        return (keys.Length == 1 || !SpansShards(session, arguments, keys))
            && session.Direct.TryAdd(command, operation, encoded);
    }

    private static void ForwardCall(RespSession session, RespCommand command, CommandArguments arguments, ReadOnlySpan<byte> encoded)
    {
        ShardCall call = Prepare(session, command, arguments, out ReadOnlySpan<byte> key);
        session.Forward(call, ToOperation(session, call, key, encoded));
    }

    private static void ForwardOperation(RespSession session, string name, in Operation operation)
    {
        string keyspace = session.State.Keyspace;
        int shard = session.Server.Data.ShardOf(keyspace, operation.Key);
        bool isWrite = operation.Kind == OperationKind.Set;
        session.Forward(new ShardCall(session, keyspace, shard, operation.Key, isWrite) { Command = name, IsGroupable = true }, operation);
    }

    private static ShardCall Prepare(RespSession session, RespCommand command, CommandArguments arguments, out ReadOnlySpan<byte> key)
    {
        string keyspace = session.State.Keyspace;
        ReadOnlySpan<int> keys = FindKeys(command.Spec!, arguments);
        key = keys.IsEmpty ? NoKey : arguments[keys[0]];
        foreach (int index in keys)
            CheckKey(arguments[index]);
        ShardCall call = new(session, keyspace, session.Server.Data.ShardOf(keyspace, key), key, command.Spec!.CanWrite)
        {
            Command = command.Name,
            IsGroupable = command.Spec.IsGroupable && keys.Length <= CallGroup.MaxKeysPerCall,
            IsInsertion = command.Has(CommandTraits.Insertion),
            IsBarrier = command.Has(CommandTraits.Barrier) || (keys.Length > MaxQuickKeys && SpansShards(session, arguments, keys)),
        };
        if (keys.Length > 1)
            call.AddKeys(arguments, keys);
        if (keys.Length >= BulkAdmission.MinKeys && !call.IsBarrier && call.SpansShards)
            call.BulkCost = BulkAdmission.CostOf(keys.Length);
        return call;
    }

    private static Operation ToOperation(RespSession session, ShardCall call, ReadOnlySpan<byte> key, ReadOnlySpan<byte> encoded) => new()
    {
        Kind = call.IsWrite ? OperationKind.WriteCommand : OperationKind.ReadCommand,
        Flags = call.IsResp3 ? OperationFlags.None : OperationFlags.Resp2,
        Principal = session.Server.Users.PrincipalOf(session.State.User),
        Key = key,
        Value = CheckSize(encoded),
    };
}
