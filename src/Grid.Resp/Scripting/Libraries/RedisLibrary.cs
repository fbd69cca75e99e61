using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Resp.Scripting.Runtime;
using Microsoft.Extensions.Logging;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>redis</c> library, which is also called <c>server</c>.</summary>
internal static class RedisLibrary
{
    /// <summary>The largest argument that is written without an exponent.</summary>
    private const double MaxInteger = 1L << 62;
    private const int StepsPerCommand = 256;
    private const int AllTargets = 3;

    private static readonly (string Name, LogLevel Level)[] LogLevels =
        [("LOG_DEBUG", LogLevel.Trace), ("LOG_VERBOSE", LogLevel.Debug), ("LOG_NOTICE", LogLevel.Information), ("LOG_WARNING", LogLevel.Warning)];

    private static readonly (string Name, int Targets)[] ReplicationTargets =
        [("REPL_NONE", 0), ("REPL_AOF", 1), ("REPL_REPLICA", 2), ("REPL_SLAVE", 2), ("REPL_ALL", AllTargets)];

    public static void AddTo(LuaEnvironment environment)
    {
        LuaTable redis = environment.AddLibrary("redis", new()
        {
            ["acl_check_cmd"] = CheckPermissions,
            ["call"] = static a => Call(a, raisesErrors: true),

            // These do nothing outside the debugger of Redis.
            ["breakpoint"] = static a => a.Return(false),
            ["debug"] = static a => a.Return(),
            ["error_reply"] = static a => a.Return(IsOneString(a) ? ErrorReply(a.String(0)) : Error("ERR wrong number or type of arguments")),
            ["log"] = Log,
            ["pcall"] = static a => Call(a, raisesErrors: false),

            // A script's effects are always what is replicated.
            ["replicate_commands"] = static a => a.Return(true),
            ["set_repl"] = SetReplication,
            ["setresp"] = SetProtocol,
            ["sha1hex"] = static a => a.Count == 1
                ? a.Return(Sha1Hex(LuaValues.ToBytes(LuaValues.TryText(a[0]) ?? "")))
                : throw Raise("wrong number of arguments"),
            ["status_reply"] = static a => a.Return(IsOneString(a) ? ScriptReplies.Wrap("ok", a[0]) : Error("ERR wrong number or type of arguments")),
        });
        foreach ((string name, int targets) in ReplicationTargets)
            redis[name] = targets;
        Publish(redis, environment.Globals);

        LuaTable registration = LuaEnvironment.CreateStrictTable();
        registration["log"] = redis["log"];
        registration["register_function"] = new NativeFunction("register_function", FunctionRegistration.Register);
        Publish(registration, environment.RegistrationGlobals);
    }

    /// <summary>Returns the text of an error table, or null for any other value.</summary>
    public static string? ErrorTextOf(LuaValue value) => value.AsTable?["err"].AsString;

    public static ScriptError Raise(string problem) => ScriptError.Of(Error($"ERR {problem}"));

    /// <summary>Adds the constants to a variant of the library, and gives it both of its names.</summary>
    private static void Publish(LuaTable redis, LuaTable globals)
    {
        for (int level = 0; level < LogLevels.Length; level++)
            redis[LogLevels[level].Name] = level;
        (redis["REDIS_VERSION"], redis["REDIS_VERSION_NUM"]) = ("7.4.0", 0x070400);
        globals["redis"] = globals["server"] = redis;
    }

    [SuppressMessage("Security", "CA5350", Justification = "Scripts ask for SHA-1 by name; Grid protects nothing with it.")]
    private static string Sha1Hex(ReadOnlySpan<byte> bytes) => Convert.ToHexStringLower(SHA1.HashData(bytes));

    private static bool IsOneString(LuaArguments a) => a is { Count: 1 } && a[0].Type == LuaType.String;

    private static LuaTable Error(string text) => ScriptReplies.Wrap("err", text);

    /// <summary>The first word is the error code, unless it is the only word.</summary>
    private static LuaTable ErrorReply(string text)
    {
        Sandbox.Current.Budget.Reserve(text.Length);
        text = (text.StartsWith('-') ? text[1..] : text).TrimEnd('\r', '\n');
        return Error(text.Contains(' ', StringComparison.Ordinal) ? text : $"ERR {text}");
    }

    /// <summary>Encodes <see cref="ScriptCall.Arguments"/>, and returns an error text if they are invalid.</summary>
    private static string? Encode(LuaArguments a, ScriptCall run, ScriptBudget budget)
    {
        if (a.Count == 0)
            return "ERR Please specify at least one argument for this call";
        PooledBuffer command = run.Command;
        command.Truncate(0);
        run.Ranges.Clear();
        foreach (ref readonly LuaValue argument in a.All)
        {
            int length;
            if (argument.AsString is { } text)
                length = EncodeString(command, text, budget);
            else if (argument.IsNumber)
                length = EncodeNumber(command, argument.Number);
            else
                return "ERR Command arguments must be strings or integers";
            run.Ranges.Add((command.Length - length, length));
        }

        return null;
    }

    /// <returns>The length of the argument.</returns>
    private static int EncodeString(PooledBuffer command, string text, ScriptBudget budget)
    {
        budget.Allocate(text.Length);
        command.WriteVarInt(text.Length);
        command.Advance(Encoding.Latin1.GetBytes(text, command.GetSpan(text.Length)));
        return text.Length;
    }

    /// <returns>The length of the argument.</returns>
    private static int EncodeNumber(PooledBuffer command, double number)
    {
        Span<byte> digits = stackalloc byte[NumberText.MaxLength];
        bool isInteger = number is >= -MaxInteger and <= MaxInteger && double.IsInteger(number);
        ReadOnlySpan<byte> text = isInteger ? NumberText.Format((long)number, digits) : NumberText.Format(number, digits);
        command.WriteBytes(text);
        return text.Length;
    }

    private static int CheckPermissions(LuaArguments a)
    {
        ScriptCall run = Sandbox.Current.Run;
        Sandbox.Current.Budget.Spend(StepsPerCommand);
        if (Encode(a, run, Sandbox.Current.Budget) is { } invalid)
            throw ScriptError.Of(Error(invalid));
        bool? isPermitted = run.Port?.IsPermitted(run, run.Arguments);
        return a.Return(isPermitted ?? throw Raise("Invalid command passed to server.acl_check_cmd()"));
    }

    /// <summary>The copies of a shard never differ, so every write is replicated and saved whatever the script chooses.</summary>
    private static int SetReplication(LuaArguments a)
    {
        if (a.Count != 1)
            throw Raise("server.set_repl() requires one argument.");
        return (int)(LuaValues.TryNumber(a[0]) ?? 0) is >= 0 and <= AllTargets
            ? a.Return()
            : throw Raise("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
    }

    private static int Call(LuaArguments a, bool raisesErrors)
    {
        Sandbox sandbox = Sandbox.Current;
        ScriptCall run = sandbox.Run;
        ScriptBudget budget = sandbox.Budget;
        if (Encode(a, run, budget) is { } invalid)
            return Fail(a, Error(invalid), raisesErrors);
        run.Reply.Truncate(0);
        RespWriter reply = new(run.Reply, run.IsResp3);
        Transaction transaction = run.Context.Transaction;
        (long steps, long written) = (transaction.RemainingSteps, transaction.WrittenBytes);
        long misses = transaction.Remote?.Misses ?? 0;
        ulong random = run.Context.RandomState;
        if (ScriptedCommands.Run(run, reply) is { } rejection)
            return Fail(a, Error(rejection), raisesErrors);
        budget.Spend(StepsPerCommand + (steps - transaction.RemainingSteps) + (transaction.WrittenBytes - written));
        RemoteView? view = transaction.Remote;
        bool hasMissed = view is not null && view.Misses != misses;
        if (hasMissed && run.Scout is { } scout)
            return scout.Suspend(a);
        ReplyGuesses? guesses = view is not null && run.Scout is null ? run.Guesses : null;
        guesses?.CountCommand(view!);
        if (hasMissed)
            guesses!.CountMiss(run, hasChangedState: transaction.WrittenBytes != written || run.Context.RandomState != random);
        if (hasMissed && guesses!.TryGuess(view!, sandbox.Interpreter.Stack, run, out LuaValue guess))
            return a.Return(guess);

        RespReader reader = new(run.Reply.Span);
        if (run.Reply.Span[0] == (byte)RespType.Error)
            return Fail(a, ScriptReplies.Read(ref reader, run.IsResp3, budget), raisesErrors);
        LuaValue result = a.AreResultsIgnored ? LuaValue.Nil : ScriptReplies.Read(ref reader, run.IsResp3, budget);
        if (!hasMissed)
            guesses?.Learn(view!, sandbox.Interpreter.Stack, result);
        return a.Return(result);
    }

    private static int Fail(LuaArguments a, LuaValue error, bool raisesErrors) =>
        raisesErrors ? throw ScriptError.Of(error) : a.Return(error);

    private static int Log(LuaArguments a)
    {
        if (a.Count < 2)
            throw Raise("server.log() requires two arguments or more.");
        if (LuaValues.TryNumber(a[0]) is not { } level)
            throw Raise("First argument must be a number (log level).");
        if (!(level >= 0 && level < LogLevels.Length))
            throw Raise("Invalid log level.");
        TextBuilder text = new();
        for (int i = 1; i < a.Count; i++)
            text.Append(i > 1 ? " " : "").Append(LuaValues.TryText(a[i]));
        Sandbox.Current.Run.WriteLog(LogLevels[(int)level].Level, text.ToString());
        return a.Return();
    }

    private static int SetProtocol(LuaArguments a)
    {
        if (a.Count != 1)
            throw Raise("server.setresp() requires one argument.");
        Sandbox.Current.Run.IsResp3 = LuaValues.TryNumber(a[0]) switch { 2 => false, 3 => true, _ => throw Raise("RESP version must be 2 or 3.") };
        return a.Return();
    }
}
