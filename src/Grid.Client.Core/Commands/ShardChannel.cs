using Grid.Client.Serialization;
using Grid.Client.TypeChanges;

namespace Grid.Client.Commands;

/// <summary>One running call of a procedure, which the silo implements on the shard's transaction.</summary>
internal interface IProcedureCall
{
    DateTimeOffset UtcNow { get; }

    UpdateScope Scope { get; }

    /// <summary>Runs a command, and returns its reply, which is valid until the next command or the end of the call.</summary>
    /// <exception cref="InvalidOperationException">The call has ended, or this is not its thread.</exception>
    ReadOnlySpan<byte> Execute(string keyspace, ReadOnlySpan<byte> command);
}

/// <summary>Runs the commands of a procedure synchronously on its shard.</summary>
internal sealed class ShardChannel(IProcedureCall call, string keyspace, IGridSerializer serializer, TypeGuard guard)
    : CommandChannel(keyspace, DefaultGridSerializer.ForKeyspace(serializer, keyspace))
{
    public override UpdateScope Scope => call.Scope;

    public override TypeGuard Guard => guard;

    public override DateTimeOffset UtcNow => call.UtcNow;

    public ShardChannel WithKeyspace(string name) => new(call, name, serializer, guard);

    public ShardChannel WithMemberEncoding(KeyEncoding? encoding) => new(call, Keyspace, serializer, guard) { MemberEncoding = encoding };

    public override ValueTask<T> SendAsync<T>(
        CommandEffect effect,
        ReadOnlySpan<byte> key,
        CommandBuilder command,
        ReplyParser<T> parser,
        object? state,
        in CallOptions options,
        CancellationToken token)
    {
        // Errors are thrown instead of being stored in the task, so that a procedure that forgets to await cannot overlook them.
        using (command)
            return new(parser.Parse(call.Execute(Keyspace, command.Written), state, Keyspace));
    }
}
