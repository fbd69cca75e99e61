using System.Runtime.CompilerServices;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>cjson</c> library and its encoder. Strings pass through as bytes, without validation.</summary>
internal static class JsonLibrary
{
    /// <summary>An array is too sparse if it is longer than this and less than half full.</summary>
    private const int SafeArrayLength = 10;

    /// <summary>The value of <c>cjson.null</c>.</summary>
    public static LuaValue Null { get; } = LuaValue.NewUserData();

    private static JsonSettings Settings => Sandbox.Current.Run.Json;

    public static void AddTo(LuaEnvironment environment) => environment.AddLibrary("cjson", Functions())["null"] = Null;

    private static Dictionary<string, LibraryFunction> Functions() => new()
    {
        ["decode"] = static a => a.Return(new JsonParser(Single(a).String(0), Settings).Parse()),
        ["encode"] = static a => a.Return(Write(new TextBuilder(), Single(a)[0], depth: 0).ToString()),
        ["new"] = static a => a.Return(CreateInstance()),
        ["decode_invalid_numbers"] = static a => a.Return(Settings.DecodesInvalidNumbers = Setting(a, Settings.DecodesInvalidNumbers)),
        ["decode_max_depth"] = static a => a.Return(Settings.DecodeDepth = Setting(a, Settings.DecodeDepth, JsonSettings.MaxDepth)),
        ["encode_max_depth"] = static a => a.Return(Settings.EncodeDepth = Setting(a, Settings.EncodeDepth, JsonSettings.MaxDepth)),
        ["encode_number_precision"] = static a => a.Return(Settings.Precision = Setting(a, Settings.Precision, max: 14)),
        ["encode_invalid_numbers"] = static a => a.Return(Settings.EncodesInvalidNumbers = Setting(a, Settings.EncodesInvalidNumbers)),
        ["encode_sparse_array"] = static a => a.Return(Settings.ConvertsSparseArrays = Setting(a, Settings.ConvertsSparseArrays)),

        // No buffer is kept, and a script could not observe one.
        ["encode_keep_buffer"] = static a => a.Return(Setting(a, current: true)),
    };

    /// <summary>Creates a copy of the library that has settings of its own.</summary>
    private static LuaTable CreateInstance()
    {
        JsonSettings own = new();
        LuaTable library = new() { ["null"] = Null };
        foreach ((string name, LibraryFunction function) in Functions())
            library[name] = new NativeFunction(name, a => CallWith(own, function, a));
        return library;
    }

    private static int CallWith(JsonSettings settings, LibraryFunction function, LuaArguments a)
    {
        ScriptCall run = Sandbox.Current.Run;
        JsonSettings outer = run.Json;
        run.Json = settings;
        try
        {
            return function(a);
        }
        finally
        {
            run.Json = outer;
        }
    }

    private static LuaArguments Single(LuaArguments a) => a.Count == 1 ? a : throw a.Bad(0, "expected 1 argument");

    private static int Setting(LuaArguments a, int current, int max) =>
        a.Integer(0, current) is >= 1 and int value && value <= max ? value : throw a.Bad(0, $"expected integer between 1 and {max}");

    private static bool Setting(LuaArguments a, bool current) => a.Has(0) ? a[0].IsTrue && a[0].AsString != "off" : current;

    private static TextBuilder Write(TextBuilder json, LuaValue value, int depth) => value.Type switch
    {
        LuaType.String => WriteString(json, value.AsString!),
        LuaType.Number => json.Append(Format(value.Number)),
        LuaType.Boolean => json.Append(value.IsTrue ? "true" : "false"),
        LuaType.Table => WriteTable(json, value.AsTable!, depth + 1),
        LuaType.Nil or LuaType.UserData => json.Append("null"),
        _ => throw ScriptError.At($"Cannot serialise {LuaValues.TypeOf(value)}: type not supported"),
    };

    private static string Format(double number) => double.IsFinite(number) || Settings.EncodesInvalidNumbers
        ? FloatFormat.General(number, Settings.Precision)
        : throw ScriptError.At("Cannot serialise number: must not be NaN or Inf");

    private static TextBuilder WriteTable(TextBuilder json, LuaTable table, int depth)
    {
        if (depth > Settings.EncodeDepth || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
            throw ScriptError.At($"Cannot serialise, excessive nesting ({depth})");
        if (ArrayLengthOf(table) is > 0 and int length)
        {
            for (int i = 1; i <= length; i++)
                Write(json.Append(i == 1 ? '[' : ','), table[i], depth);
            return json.Append(']');
        }

        int start = json.Append('{').Length;
        foreach ((LuaValue key, LuaValue value) in table.Pairs())
        {
            string name = LuaValues.TryText(key)
                ?? throw ScriptError.At($"Cannot serialise {LuaValues.TypeOf(key)}: table key must be a number or string");
            Write(WriteString(json.Length > start ? json.Append(',') : json, name).Append(':'), value, depth);
        }

        return json.Append('}');
    }

    /// <summary>Returns the largest key if all keys are positive 32-bit integers, and otherwise 0.</summary>
    private static int ArrayLengthOf(LuaTable table)
    {
        (double max, int count) = (0, 0);
        foreach ((LuaValue key, _) in table.Pairs())
        {
            if (!key.IsNumber || key.Number is not (>= 1 and <= int.MaxValue and double index) || !double.IsInteger(index))
                return 0;
            (max, count) = (Math.Max(max, index), count + 1);
        }

        if (max <= SafeArrayLength || max <= 2 * count)
            return (int)max;
        return Settings.ConvertsSparseArrays ? 0 : throw ScriptError.At("Cannot serialise table: excessively sparse array");
    }

    private static TextBuilder WriteString(TextBuilder json, string text)
    {
        json.Append('"');
        int copied = 0;
        for (int i = 0; i < text.Length; i++)
        {
            char c = text[i];
            if (c is not (< ' ' or '"' or '\\' or '/' or '\x7f'))
                continue;
            int known = JsonParser.Escaped.IndexOf(c, StringComparison.Ordinal);
            json.Append(text.AsSpan(copied..i)).Append('\\').Append(known >= 0 ? JsonParser.Escapes.AsSpan(known, 1) : $"u{(int)c:x4}");
            copied = i + 1;
        }

        return json.Append(text.AsSpan(copied)).Append('"');
    }
}
