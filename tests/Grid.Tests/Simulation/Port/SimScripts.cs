using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using Grid.Formats.Commands;
using Grid.Resp.Commands;
using Grid.Resp.Scripting;
using Grid.Resp.Scripting.Runtime;
using Microsoft.Extensions.Logging.Abstractions;

namespace Grid.Tests.Simulation.Port;

/// <summary>The script of the Redis clients, and the real Lua engine that runs it. All runs share the engine.</summary>
internal static class SimScripts
{
    /// <summary>
    /// Takes pairs of a key and an element. It appends each element that is not empty, and returns the other keys' contents. A key that
    /// starts with "s" is a string, and any other is a list. The padding lets it travel by hash.
    /// </summary>
    public static readonly string Append = """
        local results = {}
        for i = 1, #ARGV, 2 do
          local key, element, result = ARGV[i], ARGV[i + 1], ''
          local isString = string.sub(key, 1, 1) == 's'
          if element == '' then
            result = isString and (redis.call('GET', key) or '') or table.concat(redis.call('LRANGE', key, 0, -1))
          elseif isString then
            redis.call('SET', key, (redis.call('GET', key) or '') .. element)
          else
            redis.call('RPUSH', key, element)
          end
          results[#results + 1] = result
        end
        return results
        """.PadRight(ScriptLoading.MinHashedBytes);

    /// <summary>Runs <see cref="Append"/> between two chains, in which each key names the next. The first call creates them.</summary>
    public static readonly string AppendBetweenWalks = $"""
        local function walk(name)
          local link = redis.call('HGET', name .. 0, 'next')
          if not link then
            for i = 0, 29 do redis.call('HSET', name .. i, 'next', i + 1) end
          end
          while link and link ~= '30' do link = redis.call('HGET', name .. link, 'next') end
        end
        walk('before')
        local results = (function() {Append} end)()
        walk('after')
        return results
        """;

    private static readonly Dictionary<string, byte[]> Texts =
        new[] { Append, AppendBetweenWalks }.ToDictionary(ShaOf, Encoding.ASCII.GetBytes);

    public static string AppendSha { get; } = ShaOf(Append);

    public static ScriptCommands Engine { get; } =
        new(NullLogger.Instance, new StoppedClock(), static () => new SimPortSettings()) { Port = new KnownScript() };

    [SuppressMessage("Security", "CA5350", Justification = "The protocol names a script by its SHA-1.")]
    private static string ShaOf(string script) => Convert.ToHexStringLower(SHA1.HashData(Encoding.ASCII.GetBytes(script)));

    /// <summary>A step of the simulation takes no time, so no script reaches its time limit.</summary>
    private sealed class StoppedClock : TimeProvider
    {
        public override long GetTimestamp() => 1;
    }

    /// <summary>Every silo has the text of each script. Fetching it would need a second thread.</summary>
    private sealed class KnownScript : IScriptPort
    {
        public byte[]? FindScript(string sha) => Texts.GetValueOrDefault(sha);

        public Task<byte[]?> FetchScriptAsync(string silo, string sha) => throw new NotSupportedException();

        public bool TryRun(ScriptCall call, CommandArguments arguments, ReadOnlySpan<byte> encoded, RespWriter reply) => false;

        public bool? IsPermitted(ScriptCall call, CommandArguments arguments) => true;
    }
}
