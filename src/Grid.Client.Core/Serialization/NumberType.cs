using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Numerics;
using System.Text;

namespace Grid.Client.Serialization;

/// <summary>Adds to the values of a numeric type that a serializer encodes, so that the commands for text cannot add to them.</summary>
/// <typeparam name="T">The type, which may be nullable.</typeparam>
internal abstract class NumberType<T>
{
    /// <summary>The arithmetic of <typeparamref name="T"/>, or null if it is not a number or is always stored as decimal text.</summary>
    public static NumberType<T>? Instance { get; } = Form<T>.BuiltIn is not null ? null
        : Of<sbyte>() ?? Of<byte>() ?? Of<short>() ?? Of<ushort>() ?? Of<int>() ?? Of<uint>() ?? Of<long>() ?? Of<ulong>()
            ?? Of<Int128>() ?? Of<UInt128>() ?? Of<BigInteger>() ?? Of<Half>() ?? Of<float>() ?? Of<double>() ?? Of<decimal>();

    /// <summary>The name by which a command identifies the type, such as <c>Decimal</c> or <c>Double?</c>.</summary>
    public abstract string Name { get; }

    public abstract bool HasFractions { get; }

    /// <summary>Adds an amount in decimal text, with the precision of the type, which must have fractions.</summary>
    /// <exception cref="ArithmeticException">The amount is not a number, or the sum is not finite or does not fit in the type.</exception>
    public abstract (T Sum, string Result) Add(T value, ReadOnlySpan<byte> delta);

    /// <exception cref="ArithmeticException">The value is not an integer, or the sum does not fit in the type or in 64 bits.</exception>
    public abstract (T Sum, long Result) Add(T value, long delta);

    /// <exception cref="ArithmeticException">The sum is not finite, or does not fit in the type.</exception>
    public abstract (T Sum, double Result) Add(T value, double delta);

    [SuppressMessage("Performance", "CA1859", Justification = "The results for different types are combined.")]
    private static NumberType<T>? Of<TNumber>()
        where TNumber : struct, INumber<TNumber> => typeof(T) == typeof(TNumber) || typeof(T) == typeof(TNumber?) ? new Number<TNumber>() : null;

    private sealed class Number<TNumber> : NumberType<T>
        where TNumber : struct, INumber<TNumber>
    {
        public override string Name { get; } = typeof(TNumber).Name + (typeof(T) == typeof(TNumber) ? "" : "?");

        public override bool HasFractions { get; } = !TNumber.IsZero(TNumber.CreateSaturating(0.5));

        public override (T Sum, string Result) Add(T value, ReadOnlySpan<byte> delta)
        {
            if (!TNumber.TryParse(delta, NumberStyles.Float, CultureInfo.InvariantCulture, out TNumber amount))
                throw new ArithmeticException("The amount does not fit in the type.");
            TNumber sum = Unwrap(value) + amount;
            return TNumber.IsFinite(sum)
                ? ((T)(object)sum, sum.ToString(null, CultureInfo.InvariantCulture))
                : throw new OverflowException("The sum is not finite.");
        }

        public override (T Sum, long Result) Add(T value, long delta)
        {
            TNumber number = Unwrap(value);
            if (!TNumber.IsInteger(number))
                throw new ArithmeticException("The value is not an integer.");
            long result = checked(long.CreateChecked(number) + delta);
            TNumber sum = TNumber.CreateChecked(result);
            return long.CreateChecked(sum) == result ? ((T)(object)sum, result) : throw new OverflowException("The sum would be rounded.");
        }

        public override (T Sum, double Result) Add(T value, double delta)
        {
            if (!HasFractions)
                return double.IsInteger(delta) ? Add(value, checked((long)delta)) : throw new ArithmeticException("The amount is not an integer.");

            // A conversion to decimal would keep the binary error of an amount such as 0.1.
            (T sum, _) = Add(value, Encoding.ASCII.GetBytes(delta.ToString(CultureInfo.InvariantCulture)));
            return (sum, double.CreateChecked(Unwrap(sum)));
        }

        private static TNumber Unwrap(T value) => value is TNumber number ? number : throw new ArithmeticException("The value is null.");
    }
}
