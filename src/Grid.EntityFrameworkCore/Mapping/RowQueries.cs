using System.Linq.Expressions;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Mapping;

/// <summary>Builds the queries that find rows by the values of a key or a foreign key.</summary>
internal static class RowQueries
{
    private const int MaxValues = 1000;

    /// <summary>The numbers of composite values in a query. Each needs its own compilation, so the values are padded.</summary>
    private static readonly int[] CompositeCounts = [1, 8, 64];

    /// <summary>Returns the queries that together find the rows whose properties have one of the given sets of values.</summary>
    public static IEnumerable<IQueryable<T>> Matching<T>(
        this IQueryable<T> rows, IReadOnlyList<IProperty> properties, IEnumerable<object?[]> values)
    {
        ParameterExpression row = Expression.Parameter(typeof(T), "row");
        foreach (object?[][] chunk in values.Chunk(properties.Count == 1 ? MaxValues : CompositeCounts[^1]))
        {
            Expression test = properties is [var only] ? IsAmong(row, only, chunk) : EqualsAny(row, properties, chunk);
            yield return rows.Where(Expression.Lambda<Func<T, bool>>(test, row));
        }
    }

    /// <summary>Selects only some properties, so that a row's other columns need not be readable.</summary>
    public static IQueryable<object?[]> ValuesOf<T>(this IQueryable<T> rows, IEnumerable<IProperty> properties)
    {
        ParameterExpression row = Expression.Parameter(typeof(T), "row");
        IEnumerable<Expression> values = properties.Select(property => Expression.Convert(Read(row, property), typeof(object)));
        return rows.Select(Expression.Lambda<Func<T, object?[]>>(Expression.NewArrayInit(typeof(object), values), row));
    }

    /// <summary>Returns the queries for some properties of the rows that refer to principals, including rows that a filter hides.</summary>
    public static IEnumerable<IQueryable<object?[]>> Referring(
        DbContext context, IForeignKey reference, IEnumerable<object?[]> principals, IProperty[] selected) =>
        (IEnumerable<IQueryable<object?[]>>)typeof(RowQueries).GetMethod(nameof(ReferringRows), BindingFlags.NonPublic | BindingFlags.Static)!
            .MakeGenericMethod(reference.DeclaringEntityType.ClrType)
            .Invoke(null, [context, reference, principals, selected])!;

    private static IEnumerable<IQueryable<object?[]>> ReferringRows<T>(
        DbContext context, IForeignKey reference, IEnumerable<object?[]> principals, IProperty[] selected)
        where T : class =>
        context.Set<T>().IgnoreQueryFilters().Matching(reference.Properties, principals).Select(rows => rows.ValuesOf(selected));

    private static MethodCallExpression IsAmong(ParameterExpression row, IProperty property, object?[][] values)
    {
        Array typed = Array.CreateInstance(property.ClrType, values.Length);
        for (int i = 0; i < values.Length; i++)
            typed.SetValue(values[i][0], i);
        Expression list = Parameter(typeof(IEnumerable<>).MakeGenericType(property.ClrType), typed);
        return Expression.Call(typeof(Enumerable), nameof(Enumerable.Contains), [property.ClrType], list, Read(row, property));
    }

    private static Expression EqualsAny(ParameterExpression row, IReadOnlyList<IProperty> properties, object?[][] values) => Enumerable
        .Range(0, Array.Find(CompositeCounts, count => count >= values.Length))
        .Select(index => properties.Zip(values[index % values.Length], (property, value) => IsEqual(row, property, value)))
        .Select(static tests => tests.Aggregate<Expression>(Expression.AndAlso))
        .Aggregate(Expression.OrElse);

    /// <summary>The type of a converted key need not have an equality operator.</summary>
    private static MethodCallExpression IsEqual(ParameterExpression row, IProperty property, object? value) => Expression.Call(
        typeof(object), nameof(Equals), typeArguments: null,
        Expression.Convert(Read(row, property), typeof(object)), Expression.Convert(Parameter(property.ClrType, value), typeof(object)));

    private static MethodCallExpression Read(ParameterExpression row, IProperty property) =>
        Expression.Call(typeof(EF), nameof(EF.Property), [property.ClrType], row, Expression.Constant(property.Name));

    /// <summary>EF Core sends the field of a constant as a parameter, as it does a captured variable.</summary>
    private static MemberExpression Parameter(Type type, object? value)
    {
        IStrongBox box = (IStrongBox)Activator.CreateInstance(typeof(StrongBox<>).MakeGenericType(type))!;
        box.Value = value;
        return Expression.Field(Expression.Constant(box), nameof(box.Value));
    }
}
