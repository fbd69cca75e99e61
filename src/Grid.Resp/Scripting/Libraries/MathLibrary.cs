using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>math</c> library of Lua 5.1.</summary>
internal static class MathLibrary
{
    private const double RadiansPerDegree = Math.PI / 180;

    public static void AddTo(LuaEnvironment environment)
    {
        LuaTable math = environment.AddLibrary("math", new()
        {
            ["abs"] = Unary(Math.Abs),
            ["acos"] = Unary(Math.Acos),
            ["asin"] = Unary(Math.Asin),
            ["atan"] = Unary(Math.Atan),
            ["atan2"] = static a => a.Return(Math.Atan2(a.Number(0), a.Number(1))),
            ["ceil"] = Unary(Math.Ceiling),
            ["cos"] = Unary(Math.Cos),
            ["cosh"] = Unary(Math.Cosh),
            ["deg"] = Unary(static radians => radians / RadiansPerDegree),
            ["exp"] = Unary(Math.Exp),
            ["floor"] = Unary(Math.Floor),
            ["fmod"] = static a => a.Return(a.Number(0) % a.Number(1)),
            ["frexp"] = SplitExponent,
            ["ldexp"] = static a => a.Return(Math.ScaleB(a.Number(0), a.Integer(1))),
            ["log"] = Unary(Math.Log),
            ["log10"] = Unary(Math.Log10),
            ["max"] = Fold(static (max, next) => next > max ? next : max),
            ["min"] = Fold(static (min, next) => next < min ? next : min),
            ["mod"] = static a => a.Return(a.Number(0) % a.Number(1)),
            ["modf"] = static a => a.Return(Math.Truncate(a.Number(0)), double.IsInfinity(a.Number(0)) ? Math.CopySign(0, a.Number(0)) : a.Number(0) % 1),
            ["pow"] = static a => a.Return(Math.Pow(a.Number(0), a.Number(1))),
            ["rad"] = Unary(static degrees => degrees * RadiansPerDegree),
            ["random"] = NextRandom,
            ["randomseed"] = Seed,
            ["sin"] = Unary(Math.Sin),
            ["sinh"] = Unary(Math.Sinh),
            ["sqrt"] = Unary(Math.Sqrt),
            ["tan"] = Unary(Math.Tan),
            ["tanh"] = Unary(Math.Tanh),
        });
        (math["huge"], math["pi"]) = (double.PositiveInfinity, Math.PI);
    }

    private static LibraryFunction Unary(Func<double, double> function) => a => a.Return(function(a.Number(0)));

    private static LibraryFunction Fold(Func<double, double, double> function) => a =>
    {
        double result = a.Number(0);
        for (int i = 1; i < a.Count; i++)
            result = function(result, a.Number(i));
        return a.Return(result);
    };

    private static int SplitExponent(LuaArguments a)
    {
        double number = a.Number(0);
        int exponent = number == 0 || !double.IsFinite(number) ? 0 : Math.ILogB(number) + 1;
        return a.Return(Math.ScaleB(number, -exponent), exponent);
    }

    /// <summary>The generator is <c>lrand48</c>, so a seed gives the same numbers as in Redis.</summary>
    private static int NextRandom(LuaArguments a)
    {
        ScriptCall run = Sandbox.Current.Run;
        long state = (((run.RandomState ?? run.Context.NextRandom(1L << 48)) * 0x5DEECE66D) + 0xB) & ((1L << 48) - 1);
        run.RandomState = state;
        double fraction = (double)((state >> 17) % int.MaxValue) / int.MaxValue;
        if (a.Count == 0)
            return a.Return(fraction);
        (long low, long high) = a.Count switch
        {
            1 => (1, a.Integer(0)),
            2 => (a.Integer(0), a.Integer(1)),
            _ => throw ScriptError.At("wrong number of arguments"),
        };
        return low <= high ? a.Return(Math.Floor(fraction * (high - low + 1)) + low) : throw a.Bad(a.Count - 1, "interval is empty");
    }

    private static int Seed(LuaArguments a)
    {
        Sandbox.Current.Run.RandomState = ((long)(uint)(long)a.Number(0) << 16) | 0x330E;
        return a.Return();
    }
}
