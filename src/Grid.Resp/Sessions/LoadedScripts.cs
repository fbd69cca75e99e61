using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using Grid.Formats.Buffers;
using Grid.Resp.Scripting;
using Grid.Resp.Scripting.Compiler;

namespace Grid.Resp.Sessions;

/// <summary>The texts of scripts by their SHA-1.</summary>
/// <remarks>
/// Thread-safe. Scripts that came with EVAL are kept apart, so they never displace those of SCRIPT LOAD, whose clients may be unable to load
/// them again in the middle of a pipeline or transaction.
/// </remarks>
internal sealed class LoadedScripts
{
    /// <summary>The limits of each of the two kinds.</summary>
    public const int MaxScripts = 10_000;

    /// <inheritdoc cref="MaxScripts"/>
    private static readonly long MaxBytes = Heap.Cap(32 << 20, part: 32);

    private readonly RecentScripts<string, byte[]> _loaded = new(MaxScripts, MaxBytes, StringComparer.OrdinalIgnoreCase);
    private readonly RecentScripts<string, byte[]> _evaluated = new(MaxScripts, MaxBytes, StringComparer.OrdinalIgnoreCase);

    public int Count => _loaded.Count + _evaluated.Count;

    /// <summary>Adds the script of a SCRIPT LOAD, and returns its SHA-1 in hexadecimal.</summary>
    public string Load(ReadOnlySpan<byte> script) => Add(_loaded, script);

    /// <summary>Adds the script of an EVAL, and returns its SHA-1.</summary>
    public string Remember(ReadOnlySpan<byte> script) => Add(_evaluated, script);

    public byte[]? Find(string sha) => _loaded.TryGet(sha, out byte[]? script) || _evaluated.TryGet(sha, out script) ? script : null;

    public void Clear()
    {
        _loaded.Clear();
        _evaluated.Clear();
    }

    /// <summary>The engine rejects a script that is too long, so it must not displace others.</summary>
    [SuppressMessage("Security", "CA5350", Justification = "The Redis protocol names scripts by their SHA-1.")]
    private static string Add(RecentScripts<string, byte[]> scripts, ReadOnlySpan<byte> script)
    {
        string sha = Convert.ToHexStringLower(SHA1.HashData(script));
        if (script.Length <= ScriptCompiler.MaxLength && !scripts.TryGet(sha, out _))
            scripts.Add(sha, script.ToArray(), script.Length);
        return sha;
    }
}
