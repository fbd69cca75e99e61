using System.Text;
using Grid.Formats.Commands;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>Converts between RESP and Lua values by the rules of Redis.</summary>
internal static class ScriptReplies
{
    private const int MaxDepth = 128;
    private const int MaxShortString = 256;
    private const int VerbatimFormatLength = 3;

    /// <summary>Returns a table with one field, which is how Lua holds the RESP types that it lacks.</summary>
    public static LuaTable Wrap(string field, LuaValue value) => new(fields: 1) { [field] = value };

    /// <summary>Reads the reply of a command.</summary>
    public static LuaValue Read(ref RespReader reader, bool isResp3, ScriptBudget budget)
    {
        budget.Spend(8);
        RespValue value = reader.Read();
        switch (value.Type)
        {
            case RespType.Bulk:
                return LuaValues.FromBytes(value.Text, budget);
            case RespType.Integer:
                return value.Number;
            case RespType.Null:
                return isResp3 ? LuaValue.Nil : false;
            case RespType.Status or RespType.Error:
                return Wrap(value.Type == RespType.Status ? "ok" : "err", LuaValues.FromBytes(value.Text));
            case RespType.Double:
                return Wrap("double", value.ToDouble());
            case RespType.Verbatim:
                return Wrap("verbatim_string", new LuaTable(fields: 2)
                {
                    ["format"] = LuaValues.FromBytes(value.Text[..VerbatimFormatLength]),
                    ["string"] = LuaValues.FromBytes(value.Text[(VerbatimFormatLength + 1)..]),
                });
            case RespType.Map or RespType.Set:
                LuaTable entries = new();
                for (int i = 0; i < value.Number; i++)
                    entries[Read(ref reader, isResp3, budget)] = value.Type == RespType.Map ? Read(ref reader, isResp3, budget) : true;
                return Wrap(value.Type == RespType.Map ? "map" : "set", entries);
            default:
                LuaTable elements = new((int)value.Number);
                foreach (ref LuaValue element in elements.Elements)
                    element = Read(ref reader, isResp3, budget);
                return elements;
        }
    }

    /// <summary>Writes the result of a script.</summary>
    /// <param name="reply">The destination.</param>
    /// <param name="value">The result.</param>
    /// <param name="isResp3">Whether the script chose RESP3, in which false is not null.</param>
    /// <param name="depth">The nesting level.</param>
    public static void Write(RespWriter reply, LuaValue value, bool isResp3, int depth = 0)
    {
        Sandbox.Current.Budget.Spend(8);
        switch (value.Type)
        {
            case LuaType.String:
                WriteString(reply, value.AsString!);
                break;
            case LuaType.Number:
                reply.Integer((long)value.Number);
                break;
            case LuaType.Boolean when isResp3 && reply.IsResp3:
                reply.Raw(value.IsTrue ? "#t\r\n"u8 : "#f\r\n"u8);
                break;
            case LuaType.Boolean when isResp3 || value.IsTrue:
                reply.Integer(value.IsTrue);
                break;
            case LuaType.Table when depth == MaxDepth:
                reply.Error("ERR reached lua stack limit");
                break;
            case LuaType.Table:
                WriteTable(reply, value.AsTable!, isResp3, depth + 1);
                break;
            default:
                reply.Null();
                break;
        }
    }

    private static void WriteString(RespWriter reply, string text)
    {
        Span<byte> bytes = stackalloc byte[MaxShortString];
        reply.Bulk(text.Length <= bytes.Length ? bytes[..Encoding.Latin1.GetBytes(text, bytes)] : LuaValues.ToBytes(text));
    }

    private static void WriteTable(RespWriter reply, LuaTable table, bool isResp3, int depth)
    {
        if (table["err"] is { Type: LuaType.String } error)
        {
            WriteLine(reply, RespType.Error, error);
        }
        else if (table["ok"] is { Type: LuaType.String } status)
        {
            WriteLine(reply, RespType.Status, status);
        }
        else if (table["double"] is { Type: LuaType.Number } number)
        {
            reply.Double(number.Number);
        }
        else if (table["big_number"] is { Type: LuaType.String } digits)
        {
            if (reply.IsResp3)
                WriteLine(reply, RespType.BigNumber, digits);
            else
                reply.Bulk(ToLine(digits));
        }
        else if (table["verbatim_string"].AsTable is { } verbatim
            && verbatim["format"].AsString is { } format && verbatim["string"].AsString is { } text)
        {
            WriteVerbatim(reply, format, text);
        }
        else if (table["map"].AsTable is { } map)
        {
            reply.Map(map.Pairs().Count());
            foreach ((LuaValue key, LuaValue value) in map.Pairs())
            {
                Write(reply, key, isResp3, depth);
                Write(reply, value, isResp3, depth);
            }
        }
        else if (table["set"].AsTable is { } set)
        {
            reply.Set(set.Pairs().Count());
            foreach ((LuaValue key, _) in set.Pairs())
                Write(reply, key, isResp3, depth);
        }
        else
        {
            int length = table.CountLeadingElements();
            reply.Array(length);
            for (int i = 1; i <= length; i++)
                Write(reply, table[i], isResp3, depth);
        }
    }

    private static void WriteVerbatim(RespWriter reply, string format, string text)
    {
        if (!reply.IsResp3)
        {
            reply.Bulk(LuaValues.ToBytes(text));
            return;
        }

        format = format.Split('\0', 2)[0].PadRight(VerbatimFormatLength)[..VerbatimFormatLength];
        reply.Raw(Encoding.Latin1.GetBytes($"{(char)RespType.Verbatim}{VerbatimFormatLength + 1 + text.Length}\r\n{format}:"));
        reply.Raw(LuaValues.ToBytes(text));
        reply.Raw("\r\n"u8);
    }

    private static Span<byte> ToLine(LuaValue text)
    {
        Span<byte> line = LuaValues.ToBytes(text.AsString!);
        line.Replace((byte)'\r', (byte)' ');
        line.Replace((byte)'\n', (byte)' ');
        return line;
    }

    private static void WriteLine(RespWriter reply, RespType type, LuaValue text)
    {
        reply.Raw([(byte)type]);
        reply.Raw(ToLine(text));
        reply.Raw("\r\n"u8);
    }
}
