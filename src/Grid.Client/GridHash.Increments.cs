using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Serialization;

namespace Grid.Client;

/// <content>Increments fields: decimal text at the shard, and serialized numbers with a <see cref="SerializedCounter{T}"/>.</content>
public sealed partial class GridHash<TField, TValue>
{
    private delegate ValueTask<T> ShardIncrement<T>(GridHash<TField, TValue> hash, TField field, T delta, CallOptions options, CancellationToken token);

    private static NumberType<TValue>? Number => NumberType<TValue>.Instance;

    private static ValueTask<long> AddToInteger(GridHash<TField, TValue> hash, TField field, long delta, CallOptions options, CancellationToken token) =>
        hash.Write(
            hash.IncrementCommand("HINCRBY"u8, field, delta, AddOptions.IntegerSum).Add(delta), Replies.Counter, null, options, token);

    private static ValueTask<double> AddToFloat(GridHash<TField, TValue> hash, TField field, double delta, CallOptions options, CancellationToken token) =>
        hash.Write(
            hash.IncrementCommand("HINCRBYFLOAT"u8, field, delta, AddOptions.None).Add(delta), AddCommand.DoubleSum, null, options, token);

    /// <summary>Adds to a field of a hash of decimals.</summary>
    internal ValueTask<decimal> AddAsync(TField field, decimal delta, CallOptions options, CancellationToken token) =>
        Write(AddCommand.Start<TValue>(Channel, Key.Span, delta).AddMember(_fields, field), AddCommand.DecimalSum, null, options, token);

    /// <summary>
    /// Starts an increment of text. A batch cannot fall back to a conditional write, so it also gets the command for other formats.
    /// </summary>
    private CommandBuilder IncrementCommand<T>(ReadOnlySpan<byte> name, TField field, T delta, AddOptions options)
        where T : IFormattable => Number is null || Channel is ClusterChannel or ShardChannel
        ? Command(name, field)
        : Command(name, field).OrNewer(AddCommand.Start<TValue>(Channel, Key.Span, delta, options).AddMember(_fields, field));

    private ValueTask<T> Increment<T>(TField field, Addition<T> addition, CallOptions options, CancellationToken token)
        where T : struct => (Number, Channel) switch
        {
            (not null, ClusterChannel) => IncrementInClusterAsync(addition.AtShard(this, field, addition.Delta, options, token), field, addition, options, token),
            (not null, ShardChannel) => IncrementInProcedure(field, addition),
            _ => addition.AtShard(this, field, addition.Delta, options, token),
        };

    private async ValueTask<T> IncrementInClusterAsync<T>(
        ValueTask<T> increment, TField field, Addition<T> addition, CallOptions options, CancellationToken token)
        where T : struct
    {
        try
        {
            return await increment.ConfigureAwait(false);
        }
        catch (GridCounterException)
        {
            SerializedCounter<TValue> counter = CounterOf(field, options, async (sum, version) =>
            {
                try
                {
                    return await TryWriteAsync(version, hash => hash.SetAndKeepExpiry(field, sum), options, token).ConfigureAwait(false);
                }
                catch (GridCommandException error) when (error.Message.Contains("unknown command", StringComparison.Ordinal))
                {
                    // A silo of version 0.2.0 lacks the command, and has no fields with an expiry.
                    return await TryWriteAsync(version, hash => hash.SetAsync(field, sum), options, token).ConfigureAwait(false);
                }
            }, token);
            TimeSpan timeout = TimeSpan.FromMilliseconds(((ClusterChannel)Channel).Calls.Settings(options).TimeoutMs);
            return await counter.TryIncrementAsync(Key, addition.InClient, timeout, token).ConfigureAwait(false)
                ?? await addition.AtShard(this, field, addition.Delta, options, token).ConfigureAwait(false);
        }
    }

    /// <summary>The commands of a procedure complete synchronously, and no other writer runs between them.</summary>
    private ValueTask<T> IncrementInProcedure<T>(TField field, Addition<T> addition)
        where T : struct
    {
        try
        {
            return addition.AtShard(this, field, addition.Delta, default, default);
        }
        catch (GridCounterException)
        {
            SerializedCounter<TValue> counter = CounterOf(field, default, async (sum, _) =>
            {
                await SetAndKeepExpiry(field, sum).ConfigureAwait(false);
                return true;
            }, default);
            if (counter.AttemptAsync(addition.InClient).AsTask().GetAwaiter().GetResult().Result is { } result)
                return new(result);
            throw;
        }
    }

    private async ValueTask<bool> TryWriteAsync(
        ulong version, Func<GridHash<TField, TValue>, ValueTask<bool>> write, CallOptions options, CancellationToken token)
    {
        GridBatch batch = new();
        batch.RequireVersion(this, version);
        _ = batch.Add(this, write);
        return (await batch.ExecuteAsync(options, token).ConfigureAwait(false)).Applied;
    }

    private ValueTask<bool> SetAndKeepExpiry(TField field, TValue value) =>
        Write(AddField(Command("HSETEX"u8).Add("KEEPTTL"u8), field).AddElement(_values, value), Replies.Flag, null, default, default);

    private SerializedCounter<TValue> CounterOf(TField field, CallOptions options, Func<TValue, ulong, ValueTask<bool>> tryWrite, CancellationToken token)
    {
        CallOptions latest = options with { ReadMode = ReadMode.Linearizable };
        return new SerializedCounter<TValue>(KeyspaceName, _values, ReadAsync, tryWrite);

        async ValueTask<(byte[]?, ulong)> ReadAsync()
        {
            ulong version = await GetVersionAsync(latest, token).ConfigureAwait(false);
            GridValue<byte[]> stored =
                await Read(Command("HGET"u8, field), ValueReplies<byte[]>.Optional, Form<byte[]>.BuiltIn, latest, token).ConfigureAwait(false);
            return (stored.Value, version);
        }
    }

    /// <summary>An amount, and the two ways to add it.</summary>
    private readonly record struct Addition<T>(T Delta, ShardIncrement<T> AtShard, Func<TValue, T, (TValue, T)> ToValue)
    {
        public (TValue Sum, T Result) InClient(TValue value) => ToValue(value, Delta);
    }
}
