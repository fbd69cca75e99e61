using Grid.Resp.Scripting.Compiler;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The global functions of Lua 5.1, without those that reach files or environments.</summary>
internal static class BaseLibrary
{
    /// <summary>The most values that a function returns.</summary>
    public const int MaxResults = 100_000;

    private const int MaxHandlerCalls = 200;
    private const int MaxChunkName = 43;

    private static readonly NativeFunction NextPair = new("next", Next);
    private static readonly NativeFunction NextElement = new("ipairs", static a =>
        a.Integer(1) + 1 is var index && a.Table(0)[index] is { IsNil: false } element ? a.Return(index, element) : a.Return());

    public static void AddTo(LuaEnvironment environment)
    {
        Dictionary<string, LibraryFunction> functions = new()
        {
            ["assert"] = static a => a.Any(0).IsTrue ? a.Return(a.All) : throw ScriptError.At(a.Has(1) ? a.String(1) : "assertion failed!"),
            ["collectgarbage"] = CollectGarbage,
            ["error"] = Error,
            ["gcinfo"] = static a => a.Return(Sandbox.Current.Budget.AllocatedBytes >> 10),
            ["getmetatable"] = static a => a.Return(VisibleMetatableOf(a.Any(0))),
            ["ipairs"] = static a => a.Return(NextElement, a.Table(0), 0),
            ["load"] = Load,
            ["loadstring"] = static a => Compile(a, a.String(0), a.Has(1) ? a.String(1) : a.String(0)),
            ["pairs"] = static a => a.Return(NextPair, a.Table(0), LuaValue.Nil),
            ["pcall"] = ProtectedCall,
            ["rawequal"] = static a => a.Return(a.Any(0).Is(a.Any(1))),
            ["rawget"] = static a => a.Return(a.Table(0)[a.Any(1)]),
            ["rawset"] = RawSet,
            ["select"] = Select,
            ["setmetatable"] = SetMetatable,
            ["tonumber"] = ToNumber,
            ["tostring"] = static a => a.Return(ToText(a.Any(0))),
            ["type"] = static a => a.Return(LuaValues.TypeOf(a.Any(0))),
            ["unpack"] = Unpack,
            ["xpcall"] = HandledCall,
        };
        foreach ((string name, LibraryFunction function) in functions)
            environment.Globals[name] = new NativeFunction(name, function);
        environment.Globals["next"] = NextPair;
        environment.Globals["_VERSION"] = "Lua 5.1";
        environment.AddLibrary("os", new() { ["clock"] = Clock });
    }

    private static int Next(LuaArguments a)
    {
        LuaValue key = a[1];
        return a.Table(0).MoveNext(ref key, out LuaValue value) ? a.Return(key, value) : a.Return(LuaValue.Nil);
    }

    private static int Error(LuaArguments a)
    {
        int level = a.Integer(1, fallback: 1);
        if (level <= 0 || LuaValues.TryText(a[0]) is not { } message)
            throw ScriptError.Of(a[0]);
        Sandbox.Current.Budget.Reserve(message.Length);
        throw ScriptError.At(message, level);
    }

    /// <summary>As in Redis, <c>pcall</c> turns the error of a command into its text.</summary>
    private static int ProtectedCall(LuaArguments a)
    {
        a.Any(0);
        return Sandbox.Current.Interpreter.TryCallAt(a.Start, a.Count - 1, out LuaValue error) is { } results
            ? a.Return(true) + results
            : a.Return(false, RedisLibrary.ErrorTextOf(error) ?? error);
    }

    /// <summary>Implements <c>xpcall</c>. The handler also receives its own errors.</summary>
    private static int HandledCall(LuaArguments a)
    {
        (Interpreter interpreter, LuaValue handler) = (Sandbox.Current.Interpreter, a.Any(1));
        if (interpreter.TryCallAt(a.Start, arguments: 0, out LuaValue error) is { } results)
            return a.Return(true) + results;
        for (int i = 0; i < MaxHandlerCalls && handler.Type == LuaType.Function; i++)
        {
            (interpreter.Stack.Values[a.Start], interpreter.Stack.Values[a.Start + 1]) = (handler, error);
            if (interpreter.TryCallAt(a.Start, arguments: 1, out error) is { } count)
                return a.Return(false, count > 0 ? a[0] : LuaValue.Nil);
        }

        return a.Return(false, "error in error handling");
    }

    private static LuaValue VisibleMetatableOf(LuaValue value) => LuaOperators.MetamethodOf(value, "__metatable") is { IsNil: false } shown
        ? shown
        : LuaOperators.MetatableOf(value) ?? LuaValue.Nil;

    private static int SetMetatable(LuaArguments a)
    {
        LuaTable table = a.WritableTable(0);
        if (a.Count < 2 || a[1].Type is not (LuaType.Nil or LuaType.Table))
            throw a.Bad(1, "nil or table expected");
        if (!LuaOperators.MetamethodOf(table, "__metatable").IsNil)
            throw ScriptError.At("cannot change a protected metatable");
        table.Metatable = a[1].AsTable;
        return a.Return(table);
    }

    private static int RawSet(LuaArguments a)
    {
        a.WritableTable(0)[a.Any(1)] = a.Any(2);
        return a.Return(a[0]);
    }

    private static int Select(LuaArguments a)
    {
        if (a[0].AsString is ['#', ..])
            return a.Return(a.Count - 1);
        int index = a.Integer(0) < 0 ? a.Count + a.Integer(0) : Math.Min(a.Integer(0), a.Count);
        return index >= 1 ? a.Return(a.All[index..]) : throw a.Bad(0, "index out of range");
    }

    private static int ToNumber(LuaArguments a)
    {
        double? number = a.Integer(1, fallback: 10) switch
        {
            10 => LuaValues.TryNumber(a.Any(0)),
            < 2 or > 36 => throw a.Bad(1, "base out of range"),
            int radix => ParseInteger(a.String(0), radix),
        };
        return a.Return(number is { } value ? value : LuaValue.Nil);
    }

    /// <summary>Parses as <c>strtoul</c> does: a negative number wraps around, and a large one becomes the maximum.</summary>
    private static double? ParseInteger(ReadOnlySpan<char> text, int radix)
    {
        const double Range = ulong.MaxValue;
        ScriptBudget.SpendOnText(text.Length);
        text = text.Trim(LuaValues.Whitespace);
        ReadOnlySpan<char> digits = text is ['-' or '+', .. var rest] ? rest : text;
        double? number = LuaValues.TryParse(radix == 16 && digits is ['0', 'x' or 'X', .. var hex] ? hex : digits, radix);
        return number >= Range ? Range : text is ['-', ..] && number > 0 ? Range - number : number;
    }

    private static LuaValue ToText(LuaValue value)
    {
        if (LuaOperators.MetamethodOf(value, "__tostring") is { IsNil: false } method)
            return Sandbox.Current.Interpreter.Call(method, value);
        return value.Type switch
        {
            LuaType.Nil => "nil",
            LuaType.Boolean => value.IsTrue ? "true" : "false",
            _ => LuaValues.TryText(value) ?? $"{LuaValues.TypeOf(value)}: 0x{Sandbox.Current.Run.AddressOf(value.Reference!):x8}",
        };
    }

    private static int Unpack(LuaArguments a)
    {
        LuaTable table = a.Table(0);
        long first = a.Integer(1, fallback: 1);
        long count = Math.Max((a.Has(2) ? a.Integer(2) : table.Length) - first + 1, 0);
        if (count > MaxResults)
            throw ScriptError.At("too many results to unpack");
        Sandbox.Current.Budget.Spend(count);
        Span<LuaValue> results = a.Results((int)count);
        for (int i = 0; i < count; i++)
            results[i] = table[first + i];
        return results.Length;
    }

    /// <summary>The runtime collects garbage by itself, so the options only reply as in Lua.</summary>
    private static int CollectGarbage(LuaArguments a) => (a.Has(0) ? a.String(0) : "collect") switch
    {
        "collect" or "stop" or "restart" => a.Return(0),
        "count" => a.Return(Sandbox.Current.Budget.AllocatedBytes / 1024.0),
        "step" => a.Return(true),
        "setpause" or "setstepmul" => a.Return(200),
        var option => throw a.Bad(0, $"invalid option '{option}'"),
    };

    /// <summary>Compiles the pieces that a function returns.</summary>
    private static int Load(LuaArguments a)
    {
        LuaValue reader = a.Function(0);
        string name = a.Has(1) ? a.String(1) : "=(load)";
        Interpreter interpreter = Sandbox.Current.Interpreter;
        TextBuilder source = new();
        while (source.Length <= ScriptCompiler.MaxLength)
        {
            interpreter.Stack.Values[a.Start] = reader;
            if (interpreter.TryCallAt(a.Start, arguments: 0, out LuaValue error) is not { } results)
                return a.Return(LuaValue.Nil, error);
            if (results == 0 || a[0] is { IsNil: true } or { AsString: "" })
                break;
            if (LuaValues.TryText(a[0]) is not { } piece)
                return a.Return(LuaValue.Nil, $"{interpreter.Stack.PositionOf(level: 1)}reader function must return a string");
            source.Append(piece);
        }

        return Compile(a, source.ToString(), name);
    }

    private static int Compile(LuaArguments a, string source, string name)
    {
        if (source.Length > ScriptCompiler.MaxLength)
            return a.Return(LuaValue.Nil, "the chunk is too long");
        Prototype? code = ScriptCompiler.TryCompile(source, ChunkNameOf(name), out string error);
        Sandbox.Current.Budget.Check();
        return code is null ? a.Return(LuaValue.Nil, error) : a.Return(new Closure(code, []));
    }

    private static string ChunkNameOf(ReadOnlySpan<char> name)
    {
        ReadOnlySpan<char> start = name[..Math.Min(name.Length, MaxChunkName)];
        if (name is ['=' or '@', ..])
            return start[1..].ToString();
        start = start.IndexOfAny('\n', '\r') is >= 0 and int end ? start[..end] : start;
        return $"[string \"{start}{(start.Length < name.Length ? "..." : "")}\"]";
    }

    private static int Clock(LuaArguments a)
    {
        Sandbox.Current.Budget.Check();
        return a.Return(Sandbox.Current.Budget.Elapsed.TotalSeconds);
    }
}
