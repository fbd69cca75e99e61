using System.IO.Hashing;
using Grid.Client.Keyspaces;
using Grid.Client.Operations;
using Grid.Client.TypeChanges;
using Grid.Formats.Operations;

namespace Grid.Client.Commands;

/// <summary>Sends commands to the primaries of the cluster. Thread-safe.</summary>
internal sealed class ClusterChannel(KeyspaceCalls calls, IGridSerializer serializer) : CommandChannel(calls.Name, serializer)
{
    public KeyspaceCalls Calls => calls;

    public override TypeGuard Guard => calls.Dispatcher.TypeGuard;

    public override long TimeToLiveMs => calls.DefaultTimeToLiveMs;

    public override DateTimeOffset UtcNow => calls.Dispatcher.Clock.Time.GetUtcNow();

    /// <summary>Returns a channel with the options and serializer of a keyspace object.</summary>
    /// <exception cref="NotSupportedException">The keyspace is not backed by one of Grid's own.</exception>
    public static ClusterChannel Of(IKeyspace keyspace)
    {
        Keyspaces.Keyspace own = Keyspaces.Keyspace.Of(keyspace);
        return (ClusterChannel)(own.Channel ??= new ClusterChannel(own.Calls, own.Serializer) { MemberEncoding = own.MemberEncoding });
    }

    /// <summary>Returns the channel of a typed keyspace, and the bytes of one of its keys.</summary>
    public static ClusterChannel Of<TKey, TValue>(IKeyspace<TKey, TValue> keyspace, TKey key, out byte[] bytes)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(keyspace);
        ClusterChannel channel = Of(keyspace.Bytes);
        bytes = CommandBuilder.SerializeKey(Keyspaces.Keyspace.Of(keyspace.Bytes).KeyFormOf<TKey>(), key);
        return channel;
    }

    /// <summary>Returns this channel, or one with the client's defaults if the keyspace is another.</summary>
    public ClusterChannel For(string keyspace) =>
        keyspace == Keyspace ? this : new(new KeyspaceCalls(calls.Dispatcher, calls.Feeds, keyspace, options: null, calls.Near?.Cache), Serializer);

    public override ValueTask<GridValue<T>> WaitAsync<T>(
        KeyWait wait, CommandBuilder command, ReplyParser<GridValue<T>> parser, object? state, CallOptions options, CancellationToken token)
    {
        using (command)
        {
            if (wait.Timeout < TimeSpan.Zero && wait.Timeout != Timeout.InfiniteTimeSpan)
                throw InvalidTimeout(wait.Timeout);
            parser = ApplyLifetime(command, parser);
            Operation template = Describe(wait.Line is null ? CommandEffect.Read : CommandEffect.Take, command);
            (OperationKind kind, OperationFlags flags, byte[] encoded) = (template.Kind, template.Flags, template.Value.ToArray());
            OrderContext? order = command.OrderFor(Keyspace, wait.Keys[0]);

            // A pop that needs no replicas can succeed while one that needs them cannot.
            Durability durability = calls.Settings(options).Durability;
            string? line = wait.Line is null || durability == Durability.Replicated ? wait.Line : $"{durability} {wait.Line}";
            CallKey[] used = calls.Near is null ? [] : command.Keys.ToArray();
            return KeyWaiter.WaitAsync(calls, wait with { Line = line, Request = XxHash3.HashToUInt64(encoded) }, AttemptAsync, token);

            ValueTask<GridValue<T>> AttemptAsync(WaitTicket ticket)
            {
                Operation attempt = new() { Kind = kind, Flags = flags, Value = encoded };
                ValueTask<GridValue<T>> call =
                    calls.Command(wait.Keys[0], attempt, parser.ResultReader, state, options, default, ticket, order);
                calls.Near?.Cache.OnWritten(used);
                return call;
            }
        }

        static ArgumentOutOfRangeException InvalidTimeout(TimeSpan timeout) =>
            new(nameof(timeout), timeout, "The timeout must not be negative, unless it is infinite.");
    }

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
        {
            if (effect == CommandEffect.Take && !token.IsCancellationRequested)
                token = CancellationToken.None;
            parser = ApplyLifetime(command, parser);
            IRecipient? recipient = effect == CommandEffect.Take ? SteadyRecipient.Instance : null;
            OrderContext? order = command.OrderFor(Keyspace, key);
            ValueTask<T> call = calls.Command(
                key, Describe(effect, command), parser.ResultReader, state, options, token, recipient, order);
            if (effect != CommandEffect.Read)
                calls.Near?.Cache.OnWritten(command.Keys);
            return call;
        }
    }

    private static Operation Describe(CommandEffect effect, CommandBuilder command) => new()
    {
        Kind = effect == CommandEffect.Read ? OperationKind.ReadCommand : OperationKind.WriteCommand,
        Flags = OperationFlags.LenientIntegers,
        Value = command.Written,
        Scope = command.Scope,
    };

    /// <returns>The parser for the reply to the resulting command.</returns>
    private ReplyParser<T> ApplyLifetime<T>(CommandBuilder command, ReplyParser<T> parser)
    {
        if (command.Lifetime is null)
            return parser;
        command.NestInLifetime(Keyspace);
        return parser.FirstInBatch;
    }
}
