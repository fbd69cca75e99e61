using System.Buffers;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>string</c> library of Lua 5.1.</summary>
internal static class StringLibrary
{
    private static readonly SearchValues<char> Special = SearchValues.Create("^$*+?.([%-");

    public static void AddTo(LuaEnvironment environment)
    {
        LuaTable library = environment.AddLibrary("string", new()
        {
            ["byte"] = Bytes,
            ["char"] = Characters,
            ["find"] = Find,
            ["format"] = StringFormat.Format,
            ["gfind"] = MatchAll,
            ["gmatch"] = MatchAll,
            ["gsub"] = Substitute,
            ["len"] = static a => a.Return(a.String(0).Length),
            ["lower"] = Map(static (text, i) => char.IsAsciiLetterUpper(text[i]) ? (char)(text[i] ^ 0x20) : text[i]),
            ["match"] = Match,
            ["rep"] = Repeat,
            ["reverse"] = Map(static (text, i) => text[^(i + 1)]),
            ["sub"] = Substring,
            ["upper"] = Map(static (text, i) => char.IsAsciiLetterLower(text[i]) ? (char)(text[i] ^ 0x20) : text[i]),
        });
        environment.StringMetatable["__index"] = library;
    }

    /// <summary>Returns the characters between two positions that count from 1, or from the end if they are negative.</summary>
    private static ReadOnlySpan<char> Slice(string text, long first, long last)
    {
        first = Math.Max(first < 0 ? text.Length + first + 1 : first, 1);
        last = Math.Min(last < 0 ? text.Length + last + 1 : last, text.Length);
        return first > last ? [] : text.AsSpan((int)first - 1, (int)(last - first + 1));
    }

    private static int StartOf(LuaArguments a, string text) => text.Length - Slice(text, a.Integer(2, fallback: 1), -1).Length;

    private static int Substring(LuaArguments a)
    {
        ReadOnlySpan<char> part = Slice(a.String(0), a.Integer(1), a.Integer(2, fallback: -1));
        Sandbox.Current.Budget.Reserve(part.Length);
        return a.Return(part.ToString());
    }

    private static int Bytes(LuaArguments a)
    {
        int first = a.Integer(1, fallback: 1);
        ReadOnlySpan<char> part = Slice(a.String(0), first, a.Integer(2, fallback: first));
        Span<LuaValue> codes = a.Results(part.Length <= BaseLibrary.MaxResults ? part.Length : throw ScriptError.At("string slice too long"));
        Sandbox.Current.Budget.Spend(codes.Length);
        for (int i = 0; i < codes.Length; i++)
            codes[i] = (int)part[i];
        return codes.Length;
    }

    private static int Characters(LuaArguments a)
    {
        TextBuilder text = new();
        for (int i = 0; i < a.Count; i++)
            text.Append(a.Integer(i) is >= 0 and <= byte.MaxValue and int code ? (char)code : throw a.Bad(i, "invalid value"));
        return a.Return(text.ToString());
    }

    private static LibraryFunction Map(Func<string, int, char> character) => a =>
    {
        string text = a.String(0);
        Sandbox.Current.Budget.Reserve(text.Length);
        return a.Return(string.Create(text.Length, (text, character), static (target, state) =>
        {
            ScriptBudget budget = Sandbox.Current.Budget;
            for (int i = 0; i < target.Length; i++)
            {
                budget.Spend();
                target[i] = state.character(state.text, i);
            }
        }));
    };

    private static int Repeat(LuaArguments a)
    {
        string text = a.String(0);
        long length = (long)text.Length * Math.Max(a.Integer(1), 0);
        Sandbox.Current.Budget.Reserve(length);
        return a.Return(string.Create((int)length, text, static (target, text) =>
        {
            text.CopyTo(target);
            for (int done = text.Length; done < target.Length; done *= 2)
                target[..Math.Min(done, target.Length - done)].CopyTo(target[done..]);
        }));
    }

    private static int Find(LuaArguments a)
    {
        (string text, string wanted) = (a.String(0), a.String(1));
        ScriptBudget.SpendOnText(wanted.Length);
        if (a[3].IsTrue || !wanted.AsSpan().ContainsAny(Special))
            return IndexOf(text, wanted, StartOf(a, text)) is >= 0 and int at ? a.Return(at + 1, at + wanted.Length) : a.Return(LuaValue.Nil);
        LuaPattern pattern = new(text, wanted);
        return pattern.Find(StartOf(a, text))
            ? a.Return([pattern.Start + 1, pattern.End, .. pattern.HasCaptures ? pattern.Captures() : []])
            : a.Return(LuaValue.Nil);
    }

    /// <summary>Searches in windows, because one search can take the product of both lengths and cannot be interrupted.</summary>
    private static int IndexOf(string text, string wanted, int from)
    {
        int starts = Math.Max((1 << 20) / (wanted.Length + 1), 1);
        for (; from <= text.Length - wanted.Length; from += starts)
        {
            int length = Math.Min(starts + wanted.Length - 1, text.Length - from);
            int at = text.AsSpan(from, length).IndexOf(wanted);
            Sandbox.Current.Budget.Spend(1 + ((at < 0 ? length : at + 1L) * wanted.Length / 64));
            if (at >= 0)
                return from + at;
        }

        return -1;
    }

    private static int Match(LuaArguments a)
    {
        string text = a.String(0);
        LuaPattern pattern = new(text, a.String(1));
        return pattern.Find(StartOf(a, text)) ? a.Return(pattern.Captures()) : a.Return(LuaValue.Nil);
    }

    private static int MatchAll(LuaArguments a)
    {
        LuaPattern pattern = new(a.String(0), a.String(1), canAnchor: false);
        int next = 0;
        return a.Return(new NativeFunction("gmatch", call =>
        {
            if (!pattern.Find(next))
                return call.Return();
            next = Math.Max(pattern.End, pattern.Start + 1);
            return call.Return(pattern.Captures());
        }));
    }

    private static int Substitute(LuaArguments a)
    {
        (string text, LuaValue replacement, int max) = (a.String(0), a[2], a.Integer(3, fallback: int.MaxValue));
        LuaPattern pattern = new(text, a.String(1));
        string? template = LuaValues.TryText(replacement);
        if (template is null && replacement.Type is not (LuaType.Function or LuaType.Table))
            throw a.Bad(2, "string/function/table expected");
        TextBuilder result = new();
        (int copied, int count) = (0, 0);
        for (int next = 0; count < (pattern.IsAnchored ? Math.Min(max, 1) : max) && pattern.Find(next); count++)
        {
            result.Append(text.AsSpan(copied..pattern.Start));
            ReadOnlySpan<char> match = text.AsSpan(pattern.Start..pattern.End);
            if (template is not null)
                Expand(template, match, pattern, result);
            else
                result.Append(Lookup(replacement, pattern) ?? match);
            (copied, next) = (pattern.End, Math.Max(pattern.End, pattern.Start + 1));
        }

        return a.Return(result.Append(text.AsSpan(copied)).ToString(), count);
    }

    private static void Expand(string template, ReadOnlySpan<char> match, LuaPattern pattern, TextBuilder result)
    {
        for (int i = 0; i < template.Length; i++)
        {
            if (template[i] != '%' || i + 1 == template.Length)
                result.Append(template[i]);
            else if (!char.IsAsciiDigit(template[++i]))
                result.Append(template[i]);
            else
                result.Append(template[i] == '0' ? match : LuaValues.TryText(pattern.Capture(template[i] - '1')));
        }
    }

    /// <summary>Returns the replacement from a function or table, or null to keep the match.</summary>
    private static string? Lookup(LuaValue replacement, LuaPattern pattern)
    {
        LuaValue value = replacement.Type == LuaType.Table
            ? LuaOperators.Index(replacement, pattern.Capture(0))
            : Sandbox.Current.Interpreter.Call(replacement, pattern.Captures());
        return value.IsTrue ? LuaValues.TryText(value) ?? throw ScriptError.At($"invalid replacement value (a {LuaValues.TypeOf(value)})") : null;
    }
}
