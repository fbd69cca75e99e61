using System.Buffers;
using System.Collections.Concurrent;
using System.Globalization;
using System.Numerics;
using System.Text;
using Grid.Client.Commands;
using Grid.Client.Serialization;
using Grid.Commands;
using Grid.Commands.Hashes;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;

namespace Grid.Silo.Commands;

/// <summary>
/// Provides <c>GRID.ADD</c> (<see cref="AddCommand"/>), which adds to a string or a hash field and keeps its format and expiry.
/// </summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="serializer">Reads and writes the numbers that are not text.</param>
internal sealed class NumberCommands(OrleansGridSerializer serializer) : ICommandProvider
{
    private static readonly Type[] Types =
    [
        typeof(sbyte), typeof(byte), typeof(short), typeof(ushort), typeof(int), typeof(uint), typeof(long), typeof(ulong),
        typeof(Int128), typeof(UInt128), typeof(BigInteger), typeof(Half), typeof(float), typeof(double), typeof(decimal),
    ];

    private readonly ConcurrentDictionary<string, Adder> _adders = new(StringComparer.Ordinal);

    public IEnumerable<CommandSpec> Commands => [new("GRID.ADD", -5, KeyAccess.Write, Add)];

    public static void AddTo(IServiceCollection services) => services.AddSingleton<ICommandProvider>(
        static provider => new NumberCommands(new OrleansGridSerializer(provider.GetRequiredService<Serializer>)));

    private static CommandException NotANumber(string reason) => new($"ERR the number was not incremented. {reason}");

    private static Sum AddToText(CommandContext context, ReadOnlySpan<byte> stored, ReadOnlySpan<byte> delta, Adder type)
    {
        if (context.TryParseCounter(stored, out long counter) && NumberText.TryParse(delta, out long amount))
            return Sum.OfText(Arithmetic.Add(counter, amount).ToString(CultureInfo.InvariantCulture));
        if (!type.HasFractions)
            throw CommandException.NotAnInteger();
        if (!type.IsDecimal)
            return Sum.OfText(Encoding.ASCII.GetString(Arithmetic.AddFloats(stored, delta, stackalloc byte[Arithmetic.MaxFloatLength])));
        return decimal.TryParse(stored, NumberStyles.Float, CultureInfo.InvariantCulture, out decimal value)
            ? Sum.OfText(NumberType<decimal>.Instance!.Add(value, delta).Result)
            : throw NotANumber("The value does not fit in a decimal.");
    }

    private void Add(CommandContext context, CommandArguments arguments)
    {
        if (arguments.Count > 6)
            throw CommandException.Syntax();
        Entry entry = context.Open(arguments[1]);
        Sum sum;
        if (arguments.Count == 5)
        {
            sum = Compute(context, arguments, entry.TryGetString(out ReadOnlySpan<byte> stored) ? stored : "0"u8);
            entry.SetString(sum.Stored, keepExpiry: true);
        }
        else
        {
            Hash hash = new(context, entry);
            FieldSlot slot = hash.Find(arguments[5]);
            sum = Compute(context, arguments, slot.Exists ? hash.At(slot.Rank).Value : "0"u8);
            hash.Set(slot, arguments[5], sum.Stored, hash.ExpiryOf(slot));
        }

        if (sum.Integer is { } integer)
            context.Reply.Integer(integer);
        else
            context.Reply.Bulk(sum.Text);
    }

    private Sum Compute(CommandContext context, CommandArguments arguments, ReadOnlySpan<byte> stored)
    {
        Adder type = _adders.GetOrAdd(CommandException.Quote(arguments[2]), CreateAdder);
        var options = (AddOptions)arguments.Integer(3);
        try
        {
            Sum sum = NumberText.TryParse(stored, out double _) ? AddToText(context, stored, arguments[4], type)
                : options.HasFlag(AddOptions.OrleansFormat) ? type.AddToSerialized(stored, arguments[4], options)
                : throw NotANumber("The value is not decimal text, and a silo cannot read the format of a custom serializer.");
            return sum.Integer is null && options.HasFlag(AddOptions.IntegerSum) ? throw CommandException.NotAnInteger() : sum;
        }
        catch (ArithmeticException failure)
        {
            throw NotANumber(failure.Message);
        }
    }

    private Adder CreateAdder(string name)
    {
        bool isNullable = name.EndsWith('?');
        Type type = Array.Find(Types, type => type.Name == (isNullable ? name[..^1] : name)) ?? throw CommandException.Syntax();
        if (isNullable)
            type = typeof(Nullable<>).MakeGenericType(type);
        else if (type == typeof(int) || type == typeof(long))
            throw CommandException.Syntax();
        return (Adder)Activator.CreateInstance(typeof(Adder<>).MakeGenericType(type), serializer)!;
    }

    /// <param name="Stored">The bytes to store.</param>
    /// <param name="Text">The sum as text.</param>
    private readonly record struct Sum(byte[] Stored, string Text)
    {
        private const NumberStyles Style = NumberStyles.Integer | NumberStyles.AllowDecimalPoint;

        /// <summary>The sum if its text is that of a 64-bit integer, with at most zeros after the point.</summary>
        public long? Integer =>
            long.TryParse(Text, Style, CultureInfo.InvariantCulture, out long integer) ? integer : null;

        public static Sum OfText(string text) => new(Encoding.ASCII.GetBytes(text), text);
    }

    private abstract class Adder
    {
        public abstract bool HasFractions { get; }

        public abstract bool IsDecimal { get; }

        /// <exception cref="ArithmeticException">The value is not of the type, or the type cannot hold the sum.</exception>
        public abstract Sum AddToSerialized(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> delta, AddOptions options);
    }

    private sealed class Adder<T>(OrleansGridSerializer serializer) : Adder
    {
        private readonly NumberType<T> _number = NumberType<T>.Instance!;

        public override bool HasFractions => _number.HasFractions;

        public override bool IsDecimal => typeof(T) == typeof(decimal) || typeof(T) == typeof(decimal?);

        public override Sum AddToSerialized(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> delta, AddOptions options)
        {
            T value = Read(stored);
            (T sum, string text) =
                HasFractions && !options.HasFlag(AddOptions.IntegerSum) ? _number.Add(value, delta) : AddInteger(value, delta);
            ArrayBufferWriter<byte> bytes = new();
            serializer.Serialize(sum, bytes);
            return new Sum(bytes.WrittenSpan.ToArray(), text);
        }

        private (T Sum, string Text) AddInteger(T value, ReadOnlySpan<byte> delta)
        {
            if (!NumberText.TryParse(delta, out long amount))
                throw new ArithmeticException("The amount is not an integer.");
            (T sum, long result) = _number.Add(value, amount);
            return (sum, result.ToString(CultureInfo.InvariantCulture));
        }

        private T Read(ReadOnlySpan<byte> stored)
        {
            try
            {
                return serializer.Deserialize<T>(stored);
            }
            catch (Exception failure) when (failure is not OutOfMemoryException)
            {
                // The codecs have no common exception.
                throw new ArithmeticException($"The value is neither decimal text nor a serialized {_number.Name}.", failure);
            }
        }
    }
}
