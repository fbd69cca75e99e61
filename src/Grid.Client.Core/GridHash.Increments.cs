using Grid.Client.Commands;
using Grid.Client.Keyspaces;
using Grid.Client.Serialization;

namespace Grid.Client;

/// <content>Increments fields: decimal text at the shard, and serialized numbers with a <see cref="SerializedCounter{T}"/>.</content>
public sealed partial class GridHash<TField, TValue>
{
    private delegate ValueTask<T> ShardIncrement<T>(GridHash<TField, TValue> hash, TField field, T delta, CallOptions options, CancellationToken token);

    private static NumberType<TValue>? Number => NumberType<TValue>.Instance;

    /// <summary>A batch cannot fall back to a conditional write, so it uses the command that also adds to serialized numbers.</summary>
    private bool UsesAddCommand => Number is not null && Channel is not (ClusterChannel or ShardChannel);

    private static ValueTask<long> AddToInteger(
        GridHash<TField, TValue> hash, TField field, long delta, CallOptions options, CancellationToken token)
    {
        CommandBuilder command =
            hash.UsesAddCommand ? hash.StartAdd(field, delta, AddOptions.IntegerSum) : hash.Command("HINCRBY"u8, field).Add(delta);
        return hash.Grow(command, Replies.Counter, options, token);
    }

    private static ValueTask<double> AddToFloat(
        GridHash<TField, TValue> hash, TField field, double delta, CallOptions options, CancellationToken token)
    {
        CommandBuilder command = hash.UsesAddCommand ? hash.StartAdd(field, delta) : hash.Command("HINCRBYFLOAT"u8, field).Add(delta);
        return hash.Grow(command, AddCommand.DoubleSum, options, token);
    }

    /// <summary>Adds to a field of a hash of decimals.</summary>
    internal ValueTask<decimal> AddAsync(TField field, decimal delta, CallOptions options, CancellationToken token) =>
        Grow(StartAdd(field, delta), AddCommand.DecimalSum, options, token);

    private CommandBuilder StartAdd(TField field, IFormattable delta, AddOptions options = AddOptions.None) =>
        AddCommand.Start<TValue>(Channel, Key.Span, delta, options).AddMember(_fields, field);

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
            SerializedCounter<TValue> counter = CounterOf(
                field, options, (sum, version) => TryWriteAsync(version, field, sum, options, token), token);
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

    private async ValueTask<bool> TryWriteAsync(ulong version, TField field, TValue sum, CallOptions options, CancellationToken token)
    {
        GridBatch batch = new();
        batch.RequireVersion(this, version);
        _ = batch.Add(this, hash => hash.SetAndKeepExpiry(field, sum));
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
