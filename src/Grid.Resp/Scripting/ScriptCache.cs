using System.IO.Hashing;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Buffers;
using Grid.Resp.Scripting.Compiler;
using Grid.Resp.Scripting.Libraries;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting;

/// <summary>A script's bytecode, and whether its header forbids writes.</summary>
internal sealed record CompiledScript(Prototype Code, bool IsReadOnly)
{
    /// <summary>The name in the header, if the script is the code of a library.</summary>
    public string? LibraryName { get; init; }

    /// <summary>The functions of a library that has run once, unless a call could change them.</summary>
    public Dictionary<string, RegisteredFunction>? SharedFunctions { get; set; }

    /// <summary>Whether the library has been found to have state, so that each call must run its code again.</summary>
    public bool HasState { get; set; }

    /// <summary>Whether the last run was too long for a shared thread. Threads race for it, which is harmless.</summary>
    public bool IsLong { get; set; }
}

/// <summary>Compiles scripts, and keeps the recently used ones by their text or their SHA-1.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ScriptCache
{
    /// <summary>As many as the port can have loaded, so that scripts in regular use are not compiled again for each call.</summary>
    public const int MaxScripts = SharedScripts.MaxScripts;

    /// <summary>Compiled code can take 30 times the memory of its source.</summary>
    private static readonly long MaxSourceBytes = Heap.Cap(SharedScripts.MaxBytes, part: 256);

    /// <summary>The seeds that keep the kinds of keys apart.</summary>
    private const long ScriptSeed = 0, LibrarySeed = 1, ShaSeed = 2;

    private readonly RecentScripts<ulong, (byte[] Key, CompiledScript Script)> _scripts = new(MaxScripts, MaxSourceBytes);

    public int Count => _scripts.Count;

    /// <exception cref="CommandException">The script is invalid or too large.</exception>
    public CompiledScript Get(ReadOnlySpan<byte> source, bool isLibrary = false)
    {
        if (source.Length > ScriptCompiler.MaxLength)
            throw new CommandException($"ERR a script can have at most {ScriptCompiler.MaxLength >> 10} KiB; pass data as arguments");
        long seed = isLibrary ? LibrarySeed : ScriptSeed;
        return Find(source, seed) ?? Add(source, seed, isLibrary ? CompileLibrary(source) : Compile(source), source.Length);
    }

    public CompiledScript? FindBySha(ReadOnlySpan<byte> sha) => Find(sha, ShaSeed);

    /// <summary>Compiles a script that a port has loaded, and which is therefore not too large.</summary>
    /// <exception cref="CommandException">The script is invalid.</exception>
    public CompiledScript AddBySha(ReadOnlySpan<byte> sha, ReadOnlySpan<byte> source) =>
        Add(sha, ShaSeed, Find(source, ScriptSeed) ?? Compile(source), source.Length);

    private CompiledScript? Find(ReadOnlySpan<byte> key, long seed) =>
        _scripts.TryGet(XxHash3.HashToUInt64(key, seed), out (byte[] Key, CompiledScript Script) known) && key.SequenceEqual(known.Key)
            ? known.Script
            : null;

    private CompiledScript Add(ReadOnlySpan<byte> key, long seed, CompiledScript script, int sourceBytes)
    {
        _scripts.Add(XxHash3.HashToUInt64(key, seed), (key.ToArray(), script), sourceBytes);
        return script;
    }

    private static CompiledScript Compile(ReadOnlySpan<byte> source)
    {
        string text = Encoding.Latin1.GetString(source);
        bool isReadOnly = false;
        if (text.StartsWith("#!", StringComparison.Ordinal))
        {
            int end = text.IndexOf('\n', StringComparison.Ordinal);
            isReadOnly = ParseHeader(end < 0 ? throw new CommandException("ERR Invalid script shebang") : text[..end]).Contains(RegisteredFunction.NoWrites);
            text = text[end..];
        }

        LuaTable libraries = StandardLibraries.Environment.Globals;
        return ScriptCompiler.TryCompile(text, ScriptCompiler.ChunkName, out string error, libraries) is { } code
            ? new CompiledScript(code, isReadOnly)
            : throw new CommandException($"ERR Error compiling script (new function): {LuaValues.ToUnicode(error)}");
    }

    private static CompiledScript CompileLibrary(ReadOnlySpan<byte> source)
    {
        string text = Encoding.Latin1.GetString(source);
        int end = text.IndexOf('\n', StringComparison.Ordinal);
        if (!text.StartsWith("#!", StringComparison.Ordinal) || end < 0)
            throw new CommandException($"ERR {(text.StartsWith("#!", StringComparison.Ordinal) ? "Invalid" : "Missing")} library metadata");
        string name = ParseLibraryName(LuaValues.ToUnicode(text.AsSpan(0, end)));
        return ScriptCompiler.TryCompile(text[end..], ScriptCompiler.LibraryChunkName, out string error) is { } code
            ? new CompiledScript(code, IsReadOnly: false) { LibraryName = name }
            : throw new CommandException($"ERR Error compiling function: {LuaValues.ToUnicode(error)}");
    }

    /// <summary>Returns the name in a line such as <c>#!lua name=orders</c>.</summary>
    private static string ParseLibraryName(string line)
    {
        const string Option = "name=";
        string[] words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (words.Skip(1).FirstOrDefault(static word => !word.StartsWith(Option, StringComparison.OrdinalIgnoreCase)) is { } unknown)
            throw new CommandException($"ERR Invalid metadata value given: {unknown}");
        string name = words.Length switch
        {
            1 => throw new CommandException("ERR Library name was not given"),
            2 => words[1][Option.Length..].Trim('"', '\''),
            _ => throw new CommandException("ERR Invalid metadata value, name argument was given multiple times"),
        };
        if (!RegisteredFunction.IsValidName(name))
            throw new CommandException($"ERR Library names {RegisteredFunction.NameRule}");
        return words[0].Equals("#!lua", StringComparison.OrdinalIgnoreCase) ? name : throw new CommandException($"ERR Engine '{words[0][2..]}' not found");
    }

    /// <summary>Returns the flags of a line such as <c>#!lua flags=no-writes</c>.</summary>
    private static List<string> ParseHeader(string line)
    {
        string[] words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (words[0] != "#!lua")
            throw Unknown("ERR Unexpected engine in script shebang", words[0]);
        List<string> flags = [];
        foreach (string option in words.Skip(1))
        {
            if (!option.StartsWith("flags=", StringComparison.Ordinal))
                throw Unknown("ERR Unknown lua shebang option", option);
            flags.AddRange(option["flags=".Length..].Split(',', StringSplitOptions.RemoveEmptyEntries));
        }

        return flags.Except(RegisteredFunction.KnownFlags).FirstOrDefault() is { } flag
            ? throw Unknown("ERR Unexpected flag in script shebang", flag)
            : flags;

        static CommandException Unknown(string error, string word) => new($"{error}: {CommandException.Quote(Encoding.Latin1.GetBytes(word))}");
    }
}
