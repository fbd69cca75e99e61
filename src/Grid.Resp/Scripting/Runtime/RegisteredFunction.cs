namespace Grid.Resp.Scripting.Runtime;

/// <summary>A function that the code of a library has registered. A callback with state serves only one call.</summary>
internal sealed record RegisteredFunction(string Name, LuaValue Callback, string? Description, IReadOnlyList<string> Flags)
{
    public const string NoWrites = "no-writes";
    public const string NameRule = "can only contain letters, numbers, or underscores(_) and must be at least one character long";

    /// <summary>The flags of scripts and functions. Only <see cref="NoWrites"/> has an effect.</summary>
    public static IReadOnlyList<string> KnownFlags { get; } = [NoWrites, "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];

    /// <summary>Returns whether a text can be the name of a function or a library.</summary>
    public static bool IsValidName(string name) => name.Length > 0 && name.All(static c => char.IsAsciiLetterOrDigit(c) || c == '_');
}
