using System.Net;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Xunit;

namespace Grid.Cluster.Tests.Resp.Differential;

/// <summary>A database of Grid or a real server, with a connection that runs commands and others that observe their effects.</summary>
internal sealed class ObservedDatabase : IDisposable
{
    private const string Limiter = "redis.call('INCR', KEYS[1]) local now = redis.call('TIME') return now[1] * 1000000 + now[2]";
    private const int ScriptsBefore = 4;

    /// <summary>The events that end those of each key. No generated commands have this sequence.</summary>
    private const string LastEvents = "set append append append append del ";

    private readonly RespConnection _writer;
    private readonly RespConnection _subscriber;
    private readonly bool _usesScripts;
    private int _scripts;

    /// <param name="ports">The ports for the writer, the reader and the subscriber.</param>
    /// <param name="database">An empty database.</param>
    /// <param name="isResp3">The protocol.</param>
    /// <param name="usesScripts">Whether each command is sent in a pipeline between scripts.</param>
    public ObservedDatabase(int[] ports, int database, bool isResp3, bool usesScripts)
    {
        _writer = Connect(ports[0]);
        Reader = Connect(ports[1]);
        _subscriber = Connect(ports[2]);
        _subscriber.Send("PSUBSCRIBE", $"__keyspace@{database}__:*");
        _usesScripts = usesScripts;

        RespConnection Connect(int port)
        {
            RespConnection connection = new(new IPEndPoint(IPAddress.Loopback, port), isResp3);
            Assert.Equal("OK", connection.Send("SELECT", $"{database}").Text);
            return connection;
        }
    }

    public RespConnection Reader { get; }

    /// <summary>The number of commands that shared a transaction with the scripts around them.</summary>
    public int Grouped { get; private set; }

    /// <summary>Sends commands in one write, and returns the last reply, and whether they have aborted a watcher of some keys.</summary>
    public (Reply Reply, bool AbortsWatcher) Run(string[] keys, params string[][] commands)
    {
        Reader.Send(["WATCH", "unused", .. keys]);
        Reply reply = _usesScripts ? SendBetweenScripts(commands) : _writer.SendAll(commands)[^1];
        return (reply, Reader.SendAll(["MULTI"], ["EXEC"])[^1].Items is null);
    }

    /// <summary>Deletes some keys, and returns all the events that each has had. Grid orders events only for each key.</summary>
    public string[] EndEvents(string[] keys)
    {
        foreach (string key in keys)
            _writer.SendAll([["SET", key, ""], .. Enumerable.Repeat<string[]>(["APPEND", key, "x"], 4), ["DEL", key]]);
        Dictionary<string, string> events = keys.ToDictionary(static key => key, static key => $"{key}: ");
        for (int open = keys.Length; open > 0;)
        {
            Reply[] message = _subscriber.Read().Items!;
            string key = message[2].Text!.Split(':', 2)[1];
            if (!events.TryGetValue(key, out string? earlier))
                continue;
            events[key] = $"{earlier}{message[3].Text} ";
            open -= events[key].EndsWith(LastEvents, StringComparison.Ordinal) ? 1 : 0;
        }

        return [.. keys.Select(key => events[key])];
    }

    public void Dispose()
    {
        _writer.Dispose();
        _subscriber.Dispose();
        Reader.Dispose();
    }

    private Reply SendBetweenScripts(string[][] commands)
    {
        Reply[] replies = _writer.SendAll([.. Enumerable.Range(0, ScriptsBefore).Select(_ => NextScript()), .. commands, NextScript()]);
        long[] times = [.. replies[..ScriptsBefore].Append(replies[^1]).Select(static time => long.Parse(time.Text!))];

        // The scripts of one transaction get consecutive microseconds.
        Grouped += times[^1] == times[^2] + 1 && times[^2] == times[^3] + 1 ? 1 : 0;
        return replies[^2];
    }

    private string[] NextScript() => ["EVAL", Limiter, "1", $"limit:{_scripts++ % 37}"];
}
