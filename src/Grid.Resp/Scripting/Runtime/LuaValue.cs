using System.Runtime.CompilerServices;

namespace Grid.Resp.Scripting.Runtime;

internal enum LuaType
{
    Nil,
    Boolean,
    Number,
    String,
    Table,
    Function,
    UserData,
    Thread,
}

/// <summary>A Lua value. The default is nil. A string has one character for each of its bytes.</summary>
internal readonly struct LuaValue
{
    private const long HasHash = 1L << 32;

    private static readonly object NumberTag = new();
    private static readonly object TrueTag = new();
    private static readonly object FalseTag = new();

    private readonly object? _object;

    /// <summary>The bits of a number, or the hash of a string if it is known.</summary>
    private readonly long _bits;

    private LuaValue(object value, long bits = 0) => (_object, _bits) = (value, bits);

    public static LuaValue Nil => default;

    public LuaType Type => _object switch
    {
        null => LuaType.Nil,
        _ when IsNumber => LuaType.Number,
        string => LuaType.String,
        LuaTable => LuaType.Table,
        LuaFunction => LuaType.Function,
        Coroutine => LuaType.Thread,
        _ => _object == TrueTag || _object == FalseTag ? LuaType.Boolean : LuaType.UserData,
    };

    public bool IsNil => _object is null;

    public bool IsNumber => _object == NumberTag;

    /// <summary>Whether the value is neither nil nor false.</summary>
    public bool IsTrue => _object is not null && _object != FalseTag;

    /// <summary>The number, if <see cref="IsNumber"/>.</summary>
    public double Number => BitConverter.Int64BitsToDouble(_bits);

    public string? AsString => _object as string;

    public LuaTable? AsTable => _object as LuaTable;

    /// <summary>The object whose identity distinguishes a table, function or userdata.</summary>
    public object? Reference => _object;

    /// <summary>The hash of a string that <see cref="WithHash"/> returned.</summary>
    public uint Hash => (uint)_bits;

    public static implicit operator LuaValue(double number) => new(NumberTag, BitConverter.DoubleToInt64Bits(number));

    public static implicit operator LuaValue(bool value) => new(value ? TrueTag : FalseTag);

    public static implicit operator LuaValue(string text) => new(text);

    public static implicit operator LuaValue(LuaTable table) => new(table);

    public static implicit operator LuaValue(LuaFunction function) => new(function);

    public static implicit operator LuaValue(Coroutine coroutine) => new(coroutine);

    public static LuaValue NewUserData() => new(new object());

    /// <summary>Returns a string with its hash, so that tables need not compute it again. Other values are returned as they are.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public LuaValue WithHash() => _bits == 0 && _object is string text ? new(text, HasHash | HashOf(text)) : this;

    /// <summary>Compares without metamethods.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Is(in LuaValue other) => _object == other._object
        ? !IsNumber || Number == other.Number
        : _object is string text && other._object is string otherText && (_bits == other._bits || _bits == 0 || other._bits == 0)
            && AreEqual(text, otherText);

    /// <summary>Compares a key with a string that <see cref="WithHash"/> returned. It compares the hashes first.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsString(in LuaValue hashed) =>
        _bits == hashed._bits && (_object == hashed._object || (_object is string text && AreEqual(text, (string)hashed._object!)));

    private static bool AreEqual(string left, string right)
    {
        ScriptBudget.SpendOnText(left.Length);
        return left == right;
    }

    /// <summary>With this hash, a table lists its string keys in the same order as in Redis 7.</summary>
    private static uint HashOf(string text)
    {
        ScriptBudget.SpendOnText(text.Length);
        uint hash = (uint)text.Length;
        for (int i = text.Length - 1; i >= 0; i--)
            hash ^= (hash << 5) + (hash >> 2) + text[i];
        return hash;
    }
}
