using System.Numerics;

namespace Grid.Formats.Queries;

/// <summary>Computes with numbers as C# does in each of its numeric types.</summary>
internal static class NumberFunctions
{
    private static readonly (decimal Min, decimal Max)[] IntegerRanges =
    [
        (sbyte.MinValue, sbyte.MaxValue), (0, byte.MaxValue), (short.MinValue, short.MaxValue), (0, ushort.MaxValue),
        (int.MinValue, int.MaxValue), (0, uint.MaxValue), (long.MinValue, long.MaxValue), (0, ulong.MaxValue),
    ];

    public static (decimal Min, decimal Max) RangeOf(NumberType integer) => IntegerRanges[(int)integer];

    /// <summary>Returns whether an integer type can hold a number exactly.</summary>
    public static bool Fits(decimal number, NumberType integer) =>
        decimal.IsInteger(number) && number >= RangeOf(integer).Min && number <= RangeOf(integer).Max;

    /// <exception cref="EvaluationException">The operation throws in C#.</exception>
    public static QueryValue Apply(TermKind kind, NumberType type, in QueryValue a, in QueryValue b, in QueryValue c)
    {
        if (!a.IsNumber || !b.IsNumber)
            return default;
        try
        {
            return (type & ~NumberType.Checked, kind) switch
            {
                (NumberType.Decimal, TermKind.Round) => QueryValue.Of(Math.Round(a.Decimal, (int)b.Int64, (MidpointRounding)c.Int64)),
                (NumberType.Double, TermKind.Round) => QueryValue.Of(Math.Round(a.Double, (int)b.Int64, (MidpointRounding)c.Int64)),
                (NumberType.Decimal, _) => QueryValue.Of(Compute(kind, a.Decimal, b.Decimal)),
                (NumberType.Double, _) => QueryValue.Of(Compute(kind, a.Double, b.Double)),
                (NumberType.Single, _) => QueryValue.Of(Compute(kind, SingleOf(a), SingleOf(b))),
                (NumberType.SByte, _) => Integer<sbyte>(kind, type, a, b),
                (NumberType.Byte, _) => Integer<byte>(kind, type, a, b),
                (NumberType.Int16, _) => Integer<short>(kind, type, a, b),
                (NumberType.UInt16, _) => Integer<ushort>(kind, type, a, b),
                (NumberType.Int32, _) => Integer<int>(kind, type, a, b),
                (NumberType.UInt32, _) => Integer<uint>(kind, type, a, b),
                (NumberType.Int64, _) => Integer<long>(kind, type, a, b),
                _ => Integer<ulong>(kind, type, a, b),
            };
        }
        catch (Exception failure) when (failure is ArithmeticException or ArgumentException)
        {
            throw new EvaluationException(failure is DivideByZeroException ? "it divides by zero" : "a number is out of range");
        }
    }

    private static float SingleOf(in QueryValue value) => value.Kind switch
    {
        ValueKind.Integer => value.Int64,
        ValueKind.Decimal => (float)value.Decimal,
        _ => (float)value.Double,
    };

    private static T Compute<T>(TermKind kind, T a, T b)
        where T : INumber<T> => kind switch
        {
            TermKind.Add => a + b,
            TermKind.Subtract => a - b,
            TermKind.Multiply => a * b,
            TermKind.Divide => a / b,
            TermKind.Modulo => a % b,
            _ => a,
        };

    private static QueryValue Integer<T>(TermKind kind, NumberType type, in QueryValue left, in QueryValue right)
        where T : IBinaryInteger<T>
    {
        bool isChecked = type >= NumberType.Checked;
        T a = IntegerOf<T>(left, isChecked), b = IntegerOf<T>(right, isChecked);
        T result = kind switch
        {
            TermKind.Add when isChecked => checked(a + b),
            TermKind.Subtract when isChecked => checked(a - b),
            TermKind.Multiply when isChecked => checked(a * b),
            TermKind.BitAnd => a & b,
            TermKind.BitOr => a | b,
            TermKind.BitXor => a ^ b,
            _ => Compute(kind, a, b),
        };
        long number = long.CreateTruncating(result);
        return number < 0 && T.IsPositive(result) ? QueryValue.Of(decimal.CreateChecked(result)) : QueryValue.Of(number);
    }

    /// <summary>Converts as a cast does: a floating-point number saturates, and an integer wraps around.</summary>
    private static T IntegerOf<T>(in QueryValue value, bool isChecked)
        where T : IBinaryInteger<T> => value.Kind switch
        {
            ValueKind.Integer => isChecked ? T.CreateChecked(value.Int64) : T.CreateTruncating(value.Int64),
            ValueKind.Decimal => isChecked ? T.CreateChecked(value.Decimal) : T.CreateTruncating((Int128)value.Decimal),
            _ => isChecked ? T.CreateChecked(value.Double) : T.CreateSaturating(value.Double),
        };
}
