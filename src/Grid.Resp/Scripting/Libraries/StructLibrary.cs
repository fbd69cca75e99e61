using System.Globalization;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>struct</c> library. Its native layout is that of a little-endian 64-bit machine, on every platform.</summary>
internal static class StructLibrary
{
    private const int MaxIntegerSize = 8;

    public static void AddTo(LuaEnvironment environment) =>
        environment.AddLibrary("struct", new() { ["pack"] = Pack, ["size"] = Size, ["unpack"] = Unpack });

    private static int Pack(LuaArguments a)
    {
        TextBuilder output = new();
        int argument = 0;
        foreach (Field field in Parse(a))
        {
            output.Append('\0', field.PaddingAt(output.Length));
            _ = field.Code switch
            {
                'x' => output.Append('\0'),
                's' => output.Append(a.String(++argument)).Append('\0'),
                'c' when field.Size == 0 => output.Append(a.String(++argument)),
                'c' => output.Append(a.String(++argument).Length >= field.Size
                    ? a.String(argument).AsSpan(0, field.Size)
                    : throw a.Bad(argument, "string too short")),
                _ => output.AppendInteger(BitsOf(a.Number(++argument), field.Code), field.Size, field.IsBigEndian),
            };
        }

        return a.Return(output.ToString());
    }

    private static ulong BitsOf(double number, char code) => code switch
    {
        'f' => BitConverter.SingleToUInt32Bits((float)number),
        'd' => BitConverter.DoubleToUInt64Bits(number),
        _ => number < 0 ? (ulong)(long)number : (ulong)number,
    };

    private static int Unpack(LuaArguments a)
    {
        string data = a.String(1);
        long position = a.Integer(2, fallback: 1) is > 0 and int first ? first - 1 : throw a.Bad(2, "offset must be 1 or greater");
        List<LuaValue> values = [];
        foreach (Field field in Parse(a))
        {
            position += field.PaddingAt(position);
            ReadOnlySpan<char> rest = position <= data.Length ? data.AsSpan((int)position) : throw a.Bad(1, "data string too short");
            int size = field switch
            {
                { Code: 's' } => rest.IndexOf('\0') is >= 0 and int end ? end + 1 : throw ScriptError.At("unfinished string in data"),
                { Code: 'c', Size: 0 } => TakeSize(values),
                _ => field.Size,
            };
            ReadOnlySpan<char> bytes = (uint)size <= rest.Length ? rest[..size] : throw a.Bad(1, "data string too short");
            Sandbox.Current.Budget.Reserve(size);
            position += size;
            if (field.Code != 'x')
                values.Add(values.Count < BaseLibrary.MaxResults ? Read(bytes, field) : throw ScriptError.At("too many results"));
        }

        return a.Return([.. values, position + 1]);
    }

    /// <summary>A string without a size in the format takes it from the previous value.</summary>
    private static int TakeSize(List<LuaValue> values)
    {
        double size = (values.Count > 0 ? LuaValues.TryNumber(values[^1]) : null) ?? throw ScriptError.At("format 'c0' needs a previous size");
        values.RemoveAt(values.Count - 1);
        return (int)size;
    }

    private static LuaValue Read(ReadOnlySpan<char> bytes, Field field) => field.Code switch
    {
        's' => bytes[..^1].ToString(),
        'c' => bytes.ToString(),
        'f' => BitConverter.UInt32BitsToSingle((uint)TextBuilder.ReadInteger(bytes, field.IsBigEndian)),
        'd' => BitConverter.UInt64BitsToDouble(TextBuilder.ReadInteger(bytes, field.IsBigEndian)),
        >= 'a' => (long)TextBuilder.ReadInteger(bytes, field.IsBigEndian, isSigned: true),
        _ => TextBuilder.ReadInteger(bytes, field.IsBigEndian),
    };

    private static int Size(LuaArguments a)
    {
        long size = 0;
        foreach (Field field in Parse(a))
            size += field.Size > 0 ? field.PaddingAt(size) + (long)field.Size : throw a.Bad(0, "options 'c0' - 's' have undefined sizes");
        return a.Return(size);
    }

    private static IEnumerable<Field> Parse(LuaArguments a)
    {
        string format = a.String(0);
        (bool isBigEndian, int alignment) = (false, 1);
        for (int next = 0; next < format.Length;)
        {
            Sandbox.Current.Budget.Spend();
            char code = format[next++];
            if (code is '>' or '<' or '=')
                isBigEndian = code == '>';
            else if (code == '!')
                alignment = ReadSize(format, ref next, MaxIntegerSize) is var size && int.IsPow2(size) ? size : throw ScriptError.At($"alignment {size} is not a power of 2");
            else if (code != ' ')
                yield return new Field(code, SizeOf(a, code, format, ref next), isBigEndian, alignment);
        }
    }

    private static int SizeOf(LuaArguments a, char code, string format, ref int next) => code switch
    {
        's' => 0,
        'b' or 'B' or 'x' => 1,
        'h' or 'H' => 2,
        'f' => 4,
        'l' or 'L' or 'T' or 'd' => 8,
        'c' => ReadSize(format, ref next, fallback: 1),
        'i' or 'I' => ReadSize(format, ref next, fallback: 4) is var size && size is > 0 and <= MaxIntegerSize
            ? size
            : throw ScriptError.At($"integral size {size} is not from 1 to {MaxIntegerSize}"),
        _ => throw a.Bad(0, $"invalid format option '{code}'"),
    };

    private static int ReadSize(string format, ref int next, int fallback)
    {
        int start = next;
        next = format.Length - format.AsSpan(next).TrimStart("0123456789").Length;
        if (next == start)
            return fallback;
        return int.TryParse(format.AsSpan(start..next), CultureInfo.InvariantCulture, out int size) ? size : throw ScriptError.At("integral size overflow");
    }

    private readonly record struct Field(char Code, int Size, bool IsBigEndian, int MaxAlignment)
    {
        public int PaddingAt(long position) => Code == 'c' || Size == 0 ? 0 : (int)(-position & (Math.Min(Size, MaxAlignment) - 1));
    }
}
