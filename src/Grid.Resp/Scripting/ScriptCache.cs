using System.IO.Hashing;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Resp.Scripting.Compiler;
using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting;

/// <summary>A script's bytecode, and whether its header forbids writes.</summary>
internal sealed record CompiledScript(Prototype Code, bool IsReadOnly);

/// <summary>Compiles scripts, and keeps the recently used ones by their text.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ScriptCache
{
    public const int MaxScripts = 1024;

    private const int MaxSourceBytes = 4 << 20;
    private static readonly string[] Flags = ["no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];

    private readonly RecentScripts<ulong, (byte[] Source, CompiledScript Script)> _scripts = new(MaxScripts, MaxSourceBytes);

    public int Count => _scripts.Count;

    /// <exception cref="CommandException">The script is invalid or too large.</exception>
    public CompiledScript Get(ReadOnlySpan<byte> source)
    {
        if (source.Length > ScriptCompiler.MaxLength)
            throw new CommandException($"ERR a script can have at most {ScriptCompiler.MaxLength >> 10} KiB; pass data as arguments");
        ulong hash = XxHash3.HashToUInt64(source);
        if (_scripts.TryGet(hash, out (byte[] Source, CompiledScript Script) known) && source.SequenceEqual(known.Source))
            return known.Script;
        CompiledScript script = Compile(source);
        _scripts.Add(hash, (source.ToArray(), script), source.Length);
        return script;
    }

    private static CompiledScript Compile(ReadOnlySpan<byte> source)
    {
        string text = Encoding.Latin1.GetString(source);
        bool isReadOnly = false;
        if (text.StartsWith("#!", StringComparison.Ordinal))
        {
            int end = text.IndexOf('\n', StringComparison.Ordinal);
            isReadOnly = ParseHeader(end < 0 ? throw new CommandException("ERR Invalid script shebang") : text[..end]).Contains("no-writes");
            text = text[end..];
        }

        return ScriptCompiler.TryCompile(text, ScriptCompiler.ChunkName, out string error) is { } code
            ? new CompiledScript(code, isReadOnly)
            : throw new CommandException($"ERR Error compiling script (new function): {LuaValues.ToUnicode(error)}");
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

        return flags.Except(Flags).FirstOrDefault() is { } flag ? throw Unknown("ERR Unexpected flag in script shebang", flag) : flags;

        static CommandException Unknown(string error, string word) => new($"{error}: {CommandException.Quote(Encoding.Latin1.GetBytes(word))}");
    }
}
