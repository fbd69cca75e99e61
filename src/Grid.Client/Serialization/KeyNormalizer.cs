using System.Collections.Concurrent;
using System.Linq.Expressions;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Grid.Client.Serialization;

/// <summary>Maps keys that are equal, but that a serializer would distinguish, to one normal key. Thread-safe.</summary>
internal static class KeyNormalizer<T>
{
    /// <summary>Whether the type has keys that are not normal.</summary>
    public static readonly bool IsNeeded = KeyParts.CanDiffer(typeof(T));

    private static readonly Func<T, KeyParts, bool>? Check = IsNeeded ? KeyParts.Compile<T>(typeof(T)) : null;

    /// <summary>Returns the normal key if that differs from <paramref name="key"/>. A normal key costs no allocation.</summary>
    /// <param name="key">The key.</param>
    /// <param name="tracksReferences">Whether the serializer writes a back reference for an instance that occurs twice.</param>
    /// <param name="normal">The normal key, or else <paramref name="key"/>.</param>
    public static bool TryNormalize(T key, bool tracksReferences, out T normal)
    {
        normal = key;
        if (Check is null || key is null)
            return false;
        KeyParts parts = KeyParts.Take(tracksReferences);
        bool isNormal = Check(key, parts);
        parts.Return();
        if (isNormal)
            return false;

        // The type's own equality can distinguish more than that of its members, or compare references.
        T copy = (T)KeyParts.Copy(key, depth: 0)!;
        if (!EqualityComparer<T>.Default.Equals(key, copy))
            return false;
        normal = copy;
        return true;
    }
}

/// <summary>Visits the fields of tuples and of an application's types. The other types of .NET and Orleans are opaque.</summary>
/// <remarks>The normal values are part of the data format, and never change.</remarks>
internal sealed class KeyParts
{
    private const int MaxDepth = 16;
    private const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, FieldInfo[]> Fields = new();
    private static readonly ConcurrentDictionary<Type, Func<object, KeyParts, bool>> Checks = new();
    private static readonly Func<object, object> Clone =
        typeof(object).GetMethod(nameof(MemberwiseClone), Declared)!.CreateDelegate<Func<object, object>>();

    [ThreadStatic]
    private static KeyParts? _mine;

    private readonly List<object> _seen = [];
    private bool _tracksReferences;
    private int _depth;

    /// <summary>Returns this thread's visitor. A visit runs no application code, so it is never reentered.</summary>
    public static KeyParts Take(bool tracksReferences)
    {
        KeyParts parts = _mine ??= new KeyParts();
        parts._tracksReferences = tracksReferences;
        return parts;
    }

    /// <summary>Returns whether a type is declared by the application.</summary>
    public static bool IsCustom(Type type) => !type.IsEnum && !type.IsArray && !type.IsPointer && !type.IsFunctionPointer
        && !IsIn(type, "System") && !IsIn(type, "Orleans.Runtime") && !IsIn(type, "Microsoft");

    public static FieldInfo[] FieldsOf(Type type) => Fields.GetOrAdd(type, static type =>
    {
        bool isTuple = type.IsAssignableTo(typeof(ITuple))
            || (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>));
        List<FieldInfo> fields = [];
        for (Type? owner = type; owner is not null && (isTuple || IsCustom(owner)); owner = owner.BaseType)
            fields.AddRange(owner.GetFields(Declared));
        return [.. fields];
    });

    public static bool CanDiffer(Type type)
    {
        int references = 0;
        return Visit(type, 0) || references > 1;

        bool Visit(Type part, int depth)
        {
            part = Nullable.GetUnderlyingType(part) ?? part;
            references += part.IsValueType || depth == 0 ? 0 : 1;
            bool isOpen = part == typeof(object) || part.IsInterface || (!part.IsSealed && IsCustom(part));
            return isOpen || depth == MaxDepth || CheckOf(part) is not null
                || FieldsOf(part).Any(field => Visit(field.FieldType, depth + 1));
        }
    }

    /// <summary>Compiles a function that returns whether a value of <paramref name="type"/> is normal.</summary>
    public static Func<T, KeyParts, bool> Compile<T>(Type type)
    {
        ParameterExpression value = Expression.Parameter(typeof(T));
        ParameterExpression parts = Expression.Parameter(typeof(KeyParts));
        Expression typed = Expression.Convert(value, type);
        bool isExact = typeof(T) != type || type.IsValueType;
        return Expression.Lambda<Func<T, KeyParts, bool>>(isExact ? CheckContents(typed) : CheckPart(typed), value, parts).Compile();

        Expression CheckPart(Expression part) => part.Type.IsValueType
            ? CheckContents(part)
            : Expression.Call(parts, nameof(IsNormalReference), null, Expression.Convert(part, typeof(object)));

        Expression CheckContents(Expression part)
        {
            if (Nullable.GetUnderlyingType(part.Type) is not null)
            {
                Expression isNull = Expression.Not(Expression.Property(part, "HasValue"));
                return Expression.OrElse(isNull, CheckPart(Expression.Property(part, "Value")));
            }

            if (CheckOf(part.Type) is { } check)
                return Expression.Call(check, part);
            return FieldsOf(part.Type).Where(IsVisited).Select(field => CheckPart(Expression.Field(part, field)))
                .Aggregate((Expression)Expression.Constant(true), Expression.AndAlso);
        }
    }

    /// <summary>Returns a copy that has only normal values, and no instance twice.</summary>
    public static object? Copy(object? value, int depth) => value switch
    {
        null => null,
        string text => new string(text),
        DateTime time => DateTime.SpecifyKind(time, DateTimeKind.Utc),
        DateTimeOffset time => time.ToUniversalTime(),
        decimal number => WithoutTrailingZeros(number),
        double number => Normalize(number),
        float number => Normalize(number),
        Half number => Normalize(number),
        _ => depth == MaxDepth || IsOpaque(value.GetType()) ? value : CopyFields(value, depth),
    };

    public void Return() => _seen.Clear();

    public bool IsNormalReference(object? value)
    {
        // There is only one empty string, so its bytes never vary.
        if (value is string text)
            return text.Length == 0 || IsFirst(text);
        if (value is null || _depth == MaxDepth || (IsOpaque(value.GetType()) && CheckOf(value.GetType()) is null))
            return true;
        _depth++;
        bool isNormal = IsFirst(value) && Checks.GetOrAdd(value.GetType(), Compile<object>)(value, this);
        _depth--;
        return isNormal;
    }

    private static bool IsIn(Type type, string space) =>
        type.Namespace is { } name && name.StartsWith(space, StringComparison.Ordinal)
        && (name.Length == space.Length || name[space.Length] == '.');

    private static bool IsOpaque(Type type) => FieldsOf(type).Length == 0;

    private static bool IsVisited(FieldInfo field) => !field.FieldType.IsPointer && !field.FieldType.IsFunctionPointer;

    private static MethodInfo? CheckOf(Type type) =>
        type == typeof(DateTime) ? new Func<DateTime, bool>(IsNormal).Method
        : type == typeof(DateTimeOffset) ? new Func<DateTimeOffset, bool>(IsNormal).Method
        : type == typeof(decimal) ? new Func<decimal, bool>(IsNormal).Method
        : type == typeof(double) ? new Func<double, bool>(IsNormal).Method
        : type == typeof(float) ? new Func<float, bool>(IsNormal).Method
        : type == typeof(Half) ? new Func<Half, bool>(IsNormal).Method
        : null;

    private static bool IsNormal(DateTime time) => time.Kind == DateTimeKind.Utc;

    private static bool IsNormal(DateTimeOffset time) => time.Offset == TimeSpan.Zero;

    private static bool IsNormal(decimal number) =>
        WithoutTrailingZeros(number) is var normal && normal.Scale == number.Scale
        && decimal.IsNegative(normal) == decimal.IsNegative(number);

    private static bool IsNormal(double number) =>
        BitConverter.DoubleToInt64Bits(number) == BitConverter.DoubleToInt64Bits(Normalize(number));

    private static bool IsNormal(float number) =>
        BitConverter.SingleToInt32Bits(number) == BitConverter.SingleToInt32Bits(Normalize(number));

    private static bool IsNormal(Half number) => BitConverter.HalfToInt16Bits(number) == BitConverter.HalfToInt16Bits(Normalize(number));

    private static TNumber Normalize<TNumber>(TNumber number)
        where TNumber : System.Numerics.IFloatingPointIeee754<TNumber> =>
        TNumber.IsNaN(number) ? TNumber.NaN : TNumber.IsZero(number) ? TNumber.Zero : number;

    private static decimal WithoutTrailingZeros(decimal number)
    {
        while (number.Scale > 0 && decimal.Round(number, number.Scale - 1) is var shorter && shorter == number)
            number = shorter;
        return number == 0 ? decimal.Zero : number;
    }

    private static object CopyFields(object value, int depth)
    {
        object copy = Clone(value);
        foreach (FieldInfo field in FieldsOf(value.GetType()))
        {
            if (IsVisited(field))
                field.SetValue(copy, Copy(field.GetValue(value), depth + 1));
        }

        return copy;
    }

    private bool IsFirst(object value)
    {
        if (!_tracksReferences)
            return true;
        foreach (object earlier in _seen)
        {
            if (ReferenceEquals(earlier, value))
                return false;
        }

        _seen.Add(value);
        return true;
    }
}
