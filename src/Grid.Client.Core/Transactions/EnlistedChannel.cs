using Grid.Client.Commands;
using Grid.Client.TypeChanges;

namespace Grid.Client.Transactions;

/// <summary>Runs the commands of an enlisted collection as part of a transaction. Thread-safe.</summary>
internal sealed class EnlistedChannel(TransactionAttempt attempt, ClusterChannel origin) : CommandChannel(origin.Keyspace, origin.Serializer)
{
    /// <summary>The channel of the collection that was enlisted.</summary>
    public ClusterChannel Origin => origin;

    public override UpdateScope Scope => attempt.Scope;

    public override TypeGuard Guard => origin.Guard;

    public override bool DropsUnknownMembers => origin.Calls.DropsUnknownMembers;

    public override DateTimeOffset UtcNow => origin.UtcNow;

    public override ValueTask<T> SendAsync<T>(
        CommandEffect effect,
        ReadOnlySpan<byte> key,
        CommandBuilder command,
        ReplyParser<T> parser,
        object? state,
        in CallOptions options,
        CancellationToken token)
    {
        using (command)
            return new(attempt.TryAsync(RecordedCommand.Of(origin, effect, key, command, RecordedCommand.IgnoreReply), parser, state));
    }
}
