using System.Globalization;
using System.Text;
using Grid.Client.Serialization;
using Grid.Formats.Commands;

namespace Grid.Client.Commands;

/// <summary>The options of <c>GRID.ADD</c>.</summary>
[Flags]
internal enum AddOptions
{
    None = 0,

    /// <summary>A value that is not text is in the format of the Orleans serializer. Otherwise such a value is an error.</summary>
    OrleansFormat = 1,

    /// <summary>The command fails unless the sum is a 64-bit integer.</summary>
    IntegerSum = 2,
}

/// <summary>Builds <c>GRID.ADD key type options delta [field]</c>, which also adds to serialized numbers.</summary>
/// <remarks>The reply is an integer if the sum is one, and otherwise the sum as text.</remarks>
internal static class AddCommand
{
    public static readonly ReplyParser<decimal> DecimalSum = new(static (ref reply, _) =>
    {
        RespValue sum = reply.Read();
        return sum.Type == RespType.Integer ? sum.Number : decimal.Parse(sum.Text, NumberStyles.Float, CultureInfo.InvariantCulture);
    })
    { IsCounter = true };

    public static readonly ReplyParser<double> DoubleSum = new(static (ref reply, _) =>
    {
        RespValue sum = reply.Read();
        return sum.Type == RespType.Integer ? sum.Number : sum.ToDouble();
    })
    { IsCounter = true };

    private static readonly ReplyParser<long> IntegerSum = new(static (ref reply, _) =>
    {
        RespValue sum = reply.Read();
        return sum.Type == RespType.Integer ? sum.Number : throw new FormatException(
            $"The sum {Encoding.ASCII.GetString(sum.Text)} is not a 64-bit integer. To get it, pass a decimal or a double as the amount.");
    })
    { IsCounter = true };

    /// <summary>Starts the command for a value of a type that has a <see cref="NumberType{T}"/>. The caller can add a field.</summary>
    public static CommandBuilder Start<TValue>(
        CommandChannel channel, ReadOnlySpan<byte> key, IFormattable delta, AddOptions options = AddOptions.None)
    {
        if (delta is double amount && !double.IsFinite(amount))
            throw new ArgumentOutOfRangeException(nameof(delta), delta, "The amount must be a finite number.");
        if (channel.Serializer is DefaultGridSerializer)
            options |= AddOptions.OrleansFormat;
        return CommandBuilder.Start("GRID.ADD"u8)
            .Add(key)
            .Add(NumberType<TValue>.Instance!.Name)
            .Add((long)options)
            .Add(delta.ToString(null, CultureInfo.InvariantCulture));
    }

    public static ValueTask<decimal> AddAsync(
        this CommandChannel channel, byte[] key, decimal delta, in CallOptions options = default, CancellationToken token = default) =>
        channel.SendAsync(CommandEffect.Write, key, Start<decimal>(channel, key, delta), DecimalSum, null, options, token);

    public static ValueTask<double> AddAsync(
        this CommandChannel channel, byte[] key, double delta, in CallOptions options = default, CancellationToken token = default) =>
        channel.SendAsync(CommandEffect.Write, key, Start<double>(channel, key, delta), DoubleSum, null, options, token);

    /// <summary>Records the addition of an integer to a value, which may be serialized unless its type is always stored as text.</summary>
    public static ValueTask<long> IncrementAsync<TValue>(this BatchChannel channel, byte[] key, long delta) =>
        NumberType<TValue>.Instance is null
            ? channel.IncrementAsync(key, delta)
            : channel.SendAsync(CommandEffect.Write, key, Start<TValue>(channel, key, delta), IntegerSum, null, default, default);
}
