using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The libraries that scripts can use.</summary>
internal static class StandardLibraries
{
    public static LuaEnvironment Environment { get; } = Create();

    private static LuaEnvironment Create()
    {
        LuaEnvironment environment = new();
        BaseLibrary.AddTo(environment);
        CoroutineLibrary.AddTo(environment);
        StringLibrary.AddTo(environment);
        TableLibrary.AddTo(environment);
        MathLibrary.AddTo(environment);
        BitLibrary.AddTo(environment);
        JsonLibrary.AddTo(environment);
        MessagePackLibrary.AddTo(environment);
        StructLibrary.AddTo(environment);
        RedisLibrary.AddTo(environment);
        return environment;
    }
}
