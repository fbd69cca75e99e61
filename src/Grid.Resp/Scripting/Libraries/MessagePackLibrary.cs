using System.Runtime.CompilerServices;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>cmsgpack</c> library. It packs each value in its shortest form.</summary>
internal static class MessagePackLibrary
{
    /// <summary>Deeper tables are packed as nil, which also ends cycles.</summary>
    private const int MaxPackedDepth = 16;
    private const int MaxUnpackedDepth = 1000;

    public static void AddTo(LuaEnvironment environment) => environment.AddLibrary("cmsgpack", new()
    {
        ["pack"] = Pack,
        ["unpack"] = static a => a.Return([.. Unpack(a.String(0), offset: 0, limit: 0).Values]),
        ["unpack_one"] = static a => UnpackSome(a, a.Integer(1, fallback: 0), limit: 1),
        ["unpack_limit"] = static a => UnpackSome(a, a.Integer(2, fallback: 0), a.Integer(1)),
    });

    private static int Pack(LuaArguments a)
    {
        if (a.Count == 0)
            throw a.Bad(-1, "MessagePack pack needs input.");
        TextBuilder output = new();
        for (int i = 0; i < a.Count; i++)
            Write(output, a[i], depth: 0);
        return a.Return(output.ToString());
    }

    private static TextBuilder Write(TextBuilder output, LuaValue value, int depth) => value.Type switch
    {
        LuaType.Boolean => Header(output, value.IsTrue ? 0xc3 : 0xc2),
        LuaType.Number => WriteNumber(output, value.Number),
        LuaType.String => WriteString(output, value.AsString!),
        LuaType.Table when depth < MaxPackedDepth => WriteTable(output, value.AsTable!, depth + 1),
        _ => Header(output, 0xc0),
    };

    private static TextBuilder Header(TextBuilder output, int marker, long number = 0, int size = 0) =>
        output.Append((char)(byte)marker).AppendInteger((ulong)number, size, isBigEndian: true);

    private static TextBuilder WriteNumber(TextBuilder output, double number)
    {
        if (!double.IsInteger(number) || number is < long.MinValue or >= long.MaxValue)
        {
            return (float)number == number
                ? Header(output, 0xca, BitConverter.SingleToUInt32Bits((float)number), 4)
                : Header(output, 0xcb, BitConverter.DoubleToInt64Bits(number), 8);
        }

        long integer = (long)number;
        (int marker, int size) = integer switch
        {
            >= -32 and <= sbyte.MaxValue => ((int)integer, 0),
            > uint.MaxValue => (0xcf, 8),
            > ushort.MaxValue => (0xce, 4),
            > byte.MaxValue => (0xcd, 2),
            > 0 => (0xcc, 1),
            >= sbyte.MinValue => (0xd0, 1),
            >= short.MinValue => (0xd1, 2),
            >= int.MinValue => (0xd2, 4),
            _ => (0xd3, 8),
        };
        return Header(output, marker, integer, size);
    }

    private static TextBuilder WriteString(TextBuilder output, string text) => (text.Length switch
    {
        < 32 => Header(output, 0xa0 | text.Length),
        <= byte.MaxValue => Header(output, 0xd9, text.Length, 1),
        <= ushort.MaxValue => Header(output, 0xda, text.Length, 2),
        _ => Header(output, 0xdb, text.Length, 4),
    }).Append(text);

    private static TextBuilder WriteTable(TextBuilder output, LuaTable table, int depth)
    {
        int count = table.Pairs().Count();
        bool isArray = table.CountLeadingElements() == count;
        (int small, int wide) = isArray ? (0x90, 0xdc) : (0x80, 0xde);
        _ = count < 16 ? Header(output, small | count) : count <= ushort.MaxValue ? Header(output, wide, count, 2) : Header(output, wide + 1, count, 4);
        if (isArray)
        {
            for (int index = 1; index <= count; index++)
                Write(output, table[index], depth);
            return output;
        }

        foreach ((LuaValue key, LuaValue value) in table.Pairs())
            Write(Write(output, key, depth), value, depth);
        return output;
    }

    /// <summary>Returns the next offset, or -1 at the end, and then the values.</summary>
    private static int UnpackSome(LuaArguments a, int offset, int limit)
    {
        string input = a.String(0);
        if (offset < 0 || limit < 0)
            throw ScriptError.At($"Invalid request to unpack with offset of {offset} and limit of {limit}.");
        if (offset > input.Length)
            throw ScriptError.At($"Start offset {offset} greater than input length {input.Length}.");
        (List<LuaValue> values, int next) = Unpack(input, offset, limit);
        return a.Return([next == input.Length ? -1 : next, .. values]);
    }

    private static (List<LuaValue> Values, int Next) Unpack(string input, int offset, int limit)
    {
        List<LuaValue> values = [];
        ReadOnlySpan<char> rest = input.AsSpan(offset);
        while (!rest.IsEmpty && (limit == 0 || values.Count < limit))
            values.Add(values.Count < BaseLibrary.MaxResults ? Read(ref rest, depth: 0) : throw ScriptError.At("too many results to unpack"));
        return (values, input.Length - rest.Length);
    }

    private static LuaValue Read(ref ReadOnlySpan<char> rest, int depth)
    {
        Sandbox.Current.Budget.Spend(8);
        if (++depth > MaxUnpackedDepth || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
            throw ScriptError.At("The input is nested too deeply.");
        int marker = Take(ref rest, 1)[0];
        return marker switch
        {
            <= 0x7f or >= 0xe0 => (sbyte)marker,
            <= 0x8f => ReadTable(ref rest, (ulong)marker & 0xf, isMap: true, depth),
            <= 0x9f => ReadTable(ref rest, (ulong)marker & 0xf, isMap: false, depth),
            <= 0xbf => ReadString(ref rest, (ulong)marker & 0x1f),
            0xc0 => LuaValue.Nil,
            0xc2 or 0xc3 => marker == 0xc3,
            >= 0xc4 and <= 0xc6 => ReadString(ref rest, ReadInteger(ref rest, 1 << (marker - 0xc4))),
            0xca => BitConverter.UInt32BitsToSingle((uint)ReadInteger(ref rest, 4)),
            0xcb => BitConverter.UInt64BitsToDouble(ReadInteger(ref rest, 8)),
            >= 0xcc and <= 0xcf => ReadInteger(ref rest, 1 << (marker - 0xcc)),
            >= 0xd0 and <= 0xd3 => (long)ReadInteger(ref rest, 1 << (marker - 0xd0), isSigned: true),
            >= 0xd9 and <= 0xdb => ReadString(ref rest, ReadInteger(ref rest, 1 << (marker - 0xd9))),
            >= 0xdc and <= 0xdf => ReadTable(ref rest, ReadInteger(ref rest, 2 << (marker & 1)), isMap: marker >= 0xde, depth),
            _ => throw ScriptError.At("Bad data format in input."),
        };
    }

    private static LuaTable ReadTable(ref ReadOnlySpan<char> rest, ulong count, bool isMap, int depth)
    {
        LuaTable table = new();
        for (ulong index = 1; index <= count; index++)
        {
            LuaValue key = isMap ? Read(ref rest, depth) : index;
            table[key] = Read(ref rest, depth);
        }

        return table;
    }

    private static string ReadString(ref ReadOnlySpan<char> rest, ulong length)
    {
        ReadOnlySpan<char> text = Take(ref rest, length);
        Sandbox.Current.Budget.Reserve(text.Length);
        return text.ToString();
    }

    private static ulong ReadInteger(ref ReadOnlySpan<char> rest, int size, bool isSigned = false) =>
        TextBuilder.ReadInteger(Take(ref rest, (ulong)size), isBigEndian: true, isSigned);

    private static ReadOnlySpan<char> Take(scoped ref ReadOnlySpan<char> rest, ulong length)
    {
        ReadOnlySpan<char> taken = length <= (ulong)rest.Length ? rest[..(int)length] : throw ScriptError.At("Missing bytes in input.");
        rest = rest[taken.Length..];
        return taken;
    }
}
