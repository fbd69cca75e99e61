using System.Buffers.Binary;
using System.Globalization;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>bit</c> library: operations on signed 32-bit integers.</summary>
internal static class BitLibrary
{
    private const int MaxHexDigits = 8;

    public static void AddTo(LuaEnvironment environment) => environment.AddLibrary("bit", new()
    {
        ["arshift"] = static a => a.Return(Bits(a, 0) >> Bits(a, 1)),
        ["band"] = Fold(static (x, y) => x & y),
        ["bnot"] = static a => a.Return(~Bits(a, 0)),
        ["bor"] = Fold(static (x, y) => x | y),
        ["bswap"] = static a => a.Return(BinaryPrimitives.ReverseEndianness(Bits(a, 0))),
        ["bxor"] = Fold(static (x, y) => x ^ y),
        ["lshift"] = static a => a.Return(Bits(a, 0) << Bits(a, 1)),
        ["rol"] = static a => a.Return(int.RotateLeft(Bits(a, 0), Bits(a, 1))),
        ["ror"] = static a => a.Return(int.RotateRight(Bits(a, 0), Bits(a, 1))),
        ["rshift"] = static a => a.Return(Bits(a, 0) >>> Bits(a, 1)),
        ["tobit"] = static a => a.Return(Bits(a, 0)),
        ["tohex"] = ToHex,
    });

    private static int Bits(LuaArguments a, int index) => unchecked((int)(long)(Math.Round(a.Number(index)) % (1L << 32)));

    private static LibraryFunction Fold(Func<int, int, int> operation) => a =>
    {
        int result = Bits(a, 0);
        for (int i = 1; i < a.Count; i++)
            result = operation(result, Bits(a, i));
        return a.Return(result);
    };

    /// <summary>A negative number of digits asks for uppercase.</summary>
    private static int ToHex(LuaArguments a)
    {
        long digits = a.Has(1) ? Bits(a, 1) : MaxHexDigits;
        return a.Return(Bits(a, 0).ToString(digits < 0 ? "X8" : "x8", CultureInfo.InvariantCulture)[^(int)Math.Min(Math.Abs(digits), MaxHexDigits)..]);
    }
}
